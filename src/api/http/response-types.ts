import type { CheckedRoute } from './route.ts';
import type { BaseRoute } from './routes/api-routes.ts';

/** The types of the API's responses, for the command line and the dashboard. They derive from the routes' schemas. */

type Responses = {
  readonly [Route in BaseRoute as Route['id']]: Route extends CheckedRoute<string, infer Body> ? Body : never;
};

/** An operation id in /openapi.json. The namespaced copy of a route has the same response, and no id here. */
export type RouteId = keyof Responses;

/** The body of a successful response. */
export type ResponseOf<Id extends RouteId> = Responses[Id];
