import { join } from 'node:path';
import { API, SymbolFlags, type Type, type Symbol as TypeSymbol } from 'typescript/sync';
import { ROOT } from '../support/project-files.ts';

/** Reads exports and property names from the compiler, because types do not exist at run time. */
export function openTypeReader() {
  const api = new API({ cwd: ROOT });
  const [project] = api.createSnapshot({ openProjects: [join(import.meta.dirname, 'tsconfig.json')] }).getProjects();
  if (project === undefined) throw new Error('the compiler did not load test/compatibility/tsconfig.json');
  const { checker, program } = project;

  function listExports(path: string): readonly TypeSymbol[] {
    const file = program.getSourceFile(join(ROOT, path));
    const module = file && checker.getSymbolAtLocation(file);
    if (module === undefined) throw new Error(`${path} is not a module of test/compatibility/tsconfig.json`);
    return checker.getExportsOfModule(module);
  }

  const splitUnion = (type: Type): readonly Type[] => (type.isUnionType() ? type.getTypes() : [type]);
  const isBrandedPrimitive = (type: Type): boolean =>
    type.isIntersectionType() && type.getTypes().some((part) => !part.isObjectType());
  const listLiterals = (type: Type): string[] =>
    splitUnion(type).flatMap((member) => (member.isStringLiteralType() ? [member.value] : []));

  /**
   * Returns one line for each object type that the export reaches: its path, then its keys with their string values.
   * The lines contain no type names, so renaming a type changes nothing. A key set is listed once, at its first path.
   */
  function listKeySets(path: string, name: string): string[] {
    const root = listExports(path).find((symbol) => symbol.name === name);
    if (root === undefined) throw new Error(`${path} does not export ${name}`);
    const visited = new Set<number>();
    const pathByKeys = new Map<string, string>();
    const visit = (type: Type, at: string): void => {
      if (visited.has(type.id) || isBrandedPrimitive(type)) return;
      visited.add(type.id);
      if (type.isUnionType()) for (const member of type.getTypes()) visit(member, at);
      if (!type.isObjectType() && !type.isIntersectionType()) return;
      if (type.getSymbol()?.name === 'Uint8Array') return;
      if (type.isTypeReference() && checker.isArrayLikeType(type)) {
        for (const item of checker.getTypeArguments(type)) visit(item, `${at}[]`);
        return;
      }
      const members = checker
        .getPropertiesOfType(type)
        .map((property) => ({ property, type: checker.getTypeOfSymbol(property) ?? checker.getNeverType() }))
        .sort((a, b) => (a.property.name < b.property.name ? -1 : 1));
      const tag = members.find(({ property }) => ['type', 'kind', 'line'].includes(property.name));
      const tags = tag === undefined ? [] : listLiterals(tag.type);
      const label = tags.length === 1 ? `${at}<${tags[0]}>` : at;
      const keys = members.map(({ property, type }) => {
        const values = listLiterals(type).sort().join('|');
        return `${property.name}${property.flags & SymbolFlags.Optional ? '?' : ''}${values && `=${values}`}`;
      });
      if (keys.length > 0 && !pathByKeys.has(keys.join(' '))) pathByKeys.set(keys.join(' '), label);
      for (const { property, type } of members) visit(type, `${label}.${property.name}`);
      for (const { valueType } of checker.getIndexInfosOfType(type)) visit(valueType, `${label}.*`);
    };
    for (const area of checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(root)))
      visit(checker.getTypeOfSymbol(area) ?? checker.getNeverType(), area.name);
    return [...pathByKeys].map(([keys, at]) => `${at}: ${keys}`).sort();
  }

  return {
    listExportNames: (path: string): string[] => listExports(path).map(({ name }) => name),
    listKeySets,
    close: () => api.close(),
  };
}
