/** Whether this is the search, `.ci/long`, which runs each file with its long cases. */
export const isLong = process.env.LOCKSTEP_LONG === '1';

/** How many there are of something: `few` for a change or a release, `all` in the search. */
export const rounds = (few: number, all: number): number => (isLong ? all : few);
