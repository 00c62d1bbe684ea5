/** A worker's heartbeat has this phase while it compares its copy of the images with the others'. */
export const IMAGE_CHECK_PHASE = 'checking the images';
