export function projectFolders(): string[];
