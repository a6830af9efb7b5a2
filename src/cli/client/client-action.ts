import { type ActionRunner, type CommandContext, EXIT_CODES, type ExitCode } from '../action.ts';
import type { ApiClient } from './api-client.ts';
import { openClient, type ServerOptions } from './server-options.ts';

export type ClientContext = CommandContext & { readonly client: ApiClient };

type ClientHandler<Inputs extends unknown[]> = (...parameters: [...Inputs, ClientContext]) => Promise<ExitCode>;

/** Like `createAction`, but opens the client from the command's options first, and adds it to the context. */
export const createClientAction =
  <Inputs extends unknown[]>(run: ActionRunner, load: () => Promise<ClientHandler<Inputs>>) =>
  (...given: unknown[]): Promise<void> =>
    run(async (context) => {
      const client = openClient(given.at(-2) as ServerOptions, context);
      if (client === null) return EXIT_CODES.usage;
      return (await load())(...(given.slice(0, -1) as Inputs), { ...context, client });
    });
