/** Tests and the simulator turn on the invariants that read much of the state. */
export const costlyInvariants = { areOn: false };
