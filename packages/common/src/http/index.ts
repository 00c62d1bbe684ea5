export { registryPage, registryText, textPage } from './handlers.ts';
export {
  BASE_HEADERS,
  type ConnectionLimits,
  type HttpServer,
  type RequestHandler,
  createHttpServer,
  listen,
} from './server.ts';
