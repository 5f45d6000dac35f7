// For Lockstep's own packages. These names can change in any release.
export { clientPlaces, whenFilesRunShort } from './client-files.ts';
export { holdBody, holdRequest, httpBytesOf } from './open-requests.ts';
