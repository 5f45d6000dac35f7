import { answerWord } from './admin/four-letter.ts';
import type { DoorSettings } from './local/settings.ts';
import { Door } from './session/door.ts';

/** The adapter without its sockets: client connections and the four-letter words. */
export class ZooKeeperDoorCore extends Door {
  constructor(settings: DoorSettings) {
    super(settings, answerWord);
  }
}
