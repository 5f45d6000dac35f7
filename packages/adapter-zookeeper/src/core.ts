import { answerWord } from './admin/four-letter.ts';
import type { ServerSettings } from './local/settings.ts';
import { Server } from './session/server.ts';

/** The adapter without its sockets: client connections and the four-letter words. */
export class ZookeeperServer extends Server {
  constructor(settings: ServerSettings) {
    super(settings, answerWord);
  }
}
