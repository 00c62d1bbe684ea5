import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import ts from 'typescript';

export interface Export {
  readonly name: string;
  readonly isType: boolean;
}

/**
 * Lists a module's exports from its syntax, which sees types too and loads no native code. The members of
 * `export * as nn` are listed as `nn.member`.
 *
 * @param entryPoints - The source file of each import specifier of the workspace.
 */
export function exportsOf(file: string, entryPoints: ReadonlyMap<string, string>): Export[] {
  const { statements } = ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest);
  return statements.flatMap((statement): Export[] => {
    if (ts.isExportAssignment(statement)) return [{ name: 'default', isType: false }];
    if (!ts.isExportDeclaration(statement)) return declaredExports(statement);
    const { exportClause: clause, isTypeOnly, moduleSpecifier } = statement;
    if (clause !== undefined && ts.isNamedExports(clause)) {
      return clause.elements.map((element) => ({ name: element.name.text, isType: isTypeOnly || element.isTypeOnly }));
    }
    const { text: specifier } = moduleSpecifier as ts.StringLiteral;
    const prefix = clause === undefined ? '' : `${clause.name.text}.`;
    // The members of an outside library are not Circlet's to keep.
    const source = specifier.startsWith('.') ? join(dirname(file), specifier) : entryPoints.get(specifier);
    const members = source === undefined ? [] : exportsOf(source, entryPoints);
    return [
      ...(clause === undefined ? [] : [{ name: clause.name.text, isType: isTypeOnly }]),
      ...members.map(({ name, isType }) => ({ name: prefix + name, isType: isType || isTypeOnly })),
    ];
  });
}

function declaredExports(statement: ts.Statement): Export[] {
  const modifiers = ts.canHaveModifiers(statement) ? (ts.getModifiers(statement) ?? []) : [];
  if (!modifiers.some(({ kind }) => kind === ts.SyntaxKind.ExportKeyword)) return [];
  const isType = ts.isInterfaceDeclaration(statement) || ts.isTypeAliasDeclaration(statement);
  const declarations = ts.isVariableStatement(statement) ? statement.declarationList.declarations : [statement];
  return declarations.map((declaration) => ({
    name: (ts.getNameOfDeclaration(declaration as ts.Declaration) as ts.Identifier | undefined)?.text ?? 'default',
    isType,
  }));
}
