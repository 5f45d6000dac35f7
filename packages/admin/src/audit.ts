/** Something that an administrator did to the cluster. */
export interface AdministrativeAct {
  /** A verb and its object, such as `release lock`. */
  readonly action: string;
  /** What it was done to. It may be clients' text. */
  readonly subject: string;
  readonly caller: string;
  readonly reason?: string | undefined;
}

export type Audit = (act: AdministrativeAct) => void;
