/** A member's log or the output of `doctor`, without the lines about an outdated Node.js. */
export const withoutNodeNotes = (text: string): string =>
  text.replace(/^.* runs on Node\.js 2[01]\..*\n+/gm, '');
