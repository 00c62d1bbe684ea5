// Lays out the installable package in the root's dist/. npm runs this as `prepare` for `npm run pack` and for an install from a git URL.
// usage: node stage.mjs [FOLDER], where a test names another folder than the root
import { ROOT } from '../../../tools/nx-plugin/workspace.mjs';
import { stageProgram } from './layout.mjs';

stageProgram(process.argv[2] ?? ROOT);
