const MAINTAINED_MAJOR_MIN = 22;

export const isOutdatedNode = (version: string): boolean =>
  Number.parseInt(version, 10) < MAINTAINED_MAJOR_MIN;

/** For the member's log and for `doctor`. */
export const outdatedNodeText = (member: string, version: string): string =>
  `${member} runs on Node.js ${version}, which gets no more fixes. Lockstep turns off a part of ` +
  'its optimizer that can generate wrong code. Use Node.js 26.';
