import { LockstepError } from '@lockstep/model';
import { type ConfigFile, readConfigFile } from './config-file.ts';
import { ETCD_NAMES } from './etcd-flags.ts';
import { variableOf } from './options.ts';
import { resolveSettings, type Settings } from './settings.ts';
import { withoutStaleVariables } from './stale-variables.ts';
import { expandHome } from './text-file.ts';
import {
  describeUnknownVariables,
  describeUnreadEtcdVariables,
  ETCD_VARIABLES,
} from './variables.ts';
import { readZooCfg, type ZooCfg } from './zoo-cfg.ts';
import { checkZookeeperWords } from './zookeeper-words.ts';

/** Everything that `lockstep serve` is started with. */
export interface ServeSettings {
  readonly settings: Settings;
  readonly zoo: ZooCfg | undefined;
  readonly zooPath: string | undefined;
  /** The data directories that the YAML file and zoo.cfg name, used or not. */
  readonly fileDataDirectories: readonly string[];
  readonly configPath: string | undefined;
  /** Where each setting that is not a default was given. */
  readonly origins: ReadonlyMap<string, string>;
  /** Whether any flag, variable or key has a name that only etcd uses. */
  readonly usesEtcdSettings: boolean;
  /** For the member's log. */
  readonly warnings: readonly string[];
}

/** Reads flags, variables, and the YAML file and zoo.cfg that they name. Throws INVALID_OPTION. */
export function readServeSettings(
  flags: Readonly<Record<string, string>>,
  environment: Readonly<Record<string, string | undefined>>,
): ServeSettings {
  const { config, 'config-file': configFile, 'zoo-cfg': zooCfg, ...given } = flags;
  const { LOCKSTEP_CONFIG, ETCD_CONFIG_FILE, LOCKSTEP_ZOO_CFG } = environment;
  const path = config ?? configFile ?? LOCKSTEP_CONFIG ?? (ETCD_CONFIG_FILE || undefined);
  const file = path === undefined ? undefined : readConfigFile(path);
  const zooPath = zooCfg ?? LOCKSTEP_ZOO_CFG;
  const isGiven = (name: string): boolean =>
    Boolean(given[name] ?? environment[variableOf(name)] ?? file?.values[name]);
  const zoo = zooPath === undefined ? undefined : readZooCfg(zooPath, { environment, isGiven });
  const warnings = [
    ...describeUnknownVariables(environment),
    ...describeUnreadEtcdVariables(environment),
    ...(config && configFile ? ['--config-file has no effect: --config is set too'] : []),
    ...(file?.warnings ?? []),
    ...(zoo?.notes ?? []),
  ];
  const isEtcdFile = path !== undefined && (config ?? LOCKSTEP_CONFIG) === undefined;
  const say = (text: string): void => void warnings.push(text);
  const origins = new Map<string, string>();
  const settings = resolveSettings(
    given,
    isEtcdFile ? withoutStaleVariables(environment, file!.values, say) : environment,
    { ...zoo?.options, ...file?.values },
    say,
    { ...zoo?.origins, ...file?.origins },
    origins,
  );
  const fileDataDirectories = [file?.values['data-dir'], zoo?.options['data-dir']].flatMap((one) =>
    one ? [expandHome(one)] : [],
  );
  const usesEtcdSettings =
    isEtcdFile ||
    ETCD_VARIABLES.some((name) => environment[name]) ||
    Object.keys({ ...given, ...file?.values }).some((name) => ETCD_NAMES.includes(name));
  // etcd's sample file leaves these keys blank.
  if (file && !usesEtcdSettings) refuseBlanks(file, origins);
  const variable = variableOf('initial-cluster');
  if (origins.get('initial-cluster') === variable && settings['initial-cluster'] === '')
    throw blank(variable);
  checkZookeeperWords(settings, origins.get('zookeeper-words'));
  if (isEtcdFile) warnings.push(...describeOverrides(path, origins));
  const sources = { zoo, zooPath, configPath: path, fileDataDirectories, usesEtcdSettings };
  return { settings, origins, ...sources, warnings };
}

/** A template with an unset variable would start an empty cluster of one beside the real one. */
function blank(origin: string): LockstepError {
  const why = 'check what wrote it, or remove it to use the default';
  return new LockstepError('INVALID_OPTION', origin, 'an empty value', why);
}

function refuseBlanks({ blanks }: ConfigFile, origins: ReadonlyMap<string, string>): void {
  for (const name of ['data-dir', 'initial-cluster']) {
    const origin = blanks.get(name);
    if (origin !== undefined && (origins.get(name) ?? origin) === origin) throw blank(origin);
  }
}

/** A unit often sets variables that etcd ignored, because it reads nothing beside its file. */
function describeOverrides(path: string, origins: ReadonlyMap<string, string>): string[] {
  const used = [...origins.values()].filter((origin) => /^(ETCD_\w+|--[\w-]+-urls)$/.test(origin));
  if (used.length === 0) return [];
  return [`etcd would read only ${path}, but here these take precedence: ${used.join(', ')}.`];
}

/** Later checks name a setting by its flag. This adds the variable or line that set it. */
export function withOrigin(error: Error, { origins }: ServeSettings): Error {
  if (!(error instanceof LockstepError) || error.code !== 'INVALID_OPTION') return error;
  const [flag, name = ''] = /^--([\w-]+)/.exec(error.message) ?? [];
  const origin = origins.get(name);
  if (origin !== undefined && origin !== flag) error.message += ` (set by ${origin})`;
  return error;
}
