import { Application, TSConfigReader, type TypeDocOptions } from 'typedoc';
import { MarkdownPageEvent, type PluginOptions } from 'typedoc-plugin-markdown';
import { API_TSCONFIG, generatedNote } from './markdown.ts';

const OPTIONS: TypeDocOptions & PluginOptions = {
  name: 'API',
  plugin: ['typedoc-plugin-markdown'],
  tsconfig: API_TSCONFIG,
  // The type check has its own target, and would take most of the time here.
  skipErrorChecking: true,
  // Links to lines of source would make a page stale with every edit.
  disableSources: true,
  excludeExternals: true,
  validation: { notExported: false },
  logLevel: 'Warn',
  readme: 'none',
  router: 'module',
  flattenOutputFiles: true,
  groupOrder: ['Functions', 'Variables', 'Namespaces', 'Interfaces', 'Type Aliases', 'Classes'],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  indexFormat: 'table',
  parametersFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideInherited: true, hideModifiers: true, hideOverrides: true, hideSources: true },
};

/** Replaces `folder` with one Markdown page for each module that users import, made from its docstrings. */
export async function writeApi(folder: string): Promise<void> {
  const app = await Application.bootstrapWithPlugins({ ...OPTIONS, out: folder }, [new TSConfigReader()]);
  app.options.setValue('entryPoints', [...app.options.getFileNames()]);
  app.renderer.on(MarkdownPageEvent.END, (page) => {
    const note = generatedNote('npm run reference -- --api', 'the docstrings');
    page.contents = page.contents?.replace('\n', `\n\n${note}\n`) ?? '';
  });
  const project = await app.convert();
  if (project !== undefined) await app.generateOutputs(project);
  if (project === undefined || app.logger.hasErrors()) throw new Error('TypeDoc failed. Its errors are printed above.');
}
