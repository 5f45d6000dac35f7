export { Controller } from './controller.ts';
export { type Folder, folderOf, isOfferKey, type Kind, kindOf, nameOf } from './formats/keys.ts';
export { mistakeIn, scheduleOfOffer } from './formats/offers.ts';
export type { Change, Keys, Now, Stored } from './store.ts';
export { AgreedClock } from './time/agreed-clock.ts';
export { WorkIndex } from './work-index.ts';
