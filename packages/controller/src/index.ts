export { Controller, type ControllerOptions, type Settlement } from './controller.ts';
export { type GroupReport, groupReportOf, planOf } from './formats/group-plan.ts';
export {
  type JobControl,
  jobControlFields,
  jobControlOf,
  NO_CONTROL,
  noteIn,
  REQUESTS_MAX,
  type Request,
} from './formats/job-control.ts';
export { historyOf } from './formats/job-history.ts';
export { type Gap, type JobRecord, jobRecordOf, type Run } from './formats/job-record.ts';
export { FORMAT, parse } from './formats/json.ts';
export {
  type Drain,
  drainKey,
  drainOf,
  type Folder,
  folderOf,
  folderOfKey,
  isDrainedBy,
  isOfferKey,
  type Kind,
  kindOf,
  nameOf,
  PART,
  partitionOfKey,
  partitionsPrefix,
} from './formats/keys.ts';
export {
  type GroupTerms,
  groupTermsOf,
  type JobTerms,
  jobTermsOf,
  mistakeIn,
  type Offer,
  offersIn,
  scheduleOfOffer,
} from './formats/offers.ts';
export { PROVEN, type Seat, type Standing, standingsOf } from './formats/standings.ts';
export { hopelessAt } from './groups/trust.ts';
export { isHealthy, workersAmong } from './groups/workers.ts';
export { gapAfterRestore } from './jobs/calendar.ts';
export type { Change, Keys, Now, Stored } from './store.ts';
export { AgreedClock } from './time/agreed-clock.ts';
export { type Schedule, storedSchedule, timesIn } from './time/schedule.ts';
export { WorkIndex } from './work-index.ts';
