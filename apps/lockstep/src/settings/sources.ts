import { readConfigFile } from './config-file.ts';
import { variableOf } from './options.ts';
import { resolveSettings, type Settings } from './settings.ts';
import { expandHome } from './text-file.ts';
import { describeUnknownVariables } from './variables.ts';
import { readZooCfg, type ZooCfg } from './zoo-cfg.ts';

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
    ...(config && configFile ? ['--config-file has no effect: --config is set too'] : []),
    ...(file?.warnings ?? []),
    ...(zoo?.notes ?? []),
  ];
  const origins = new Map<string, string>();
  const settings = resolveSettings(
    given,
    environment,
    { ...zoo?.options, ...file?.values },
    (text) => warnings.push(text),
    { ...zoo?.origins, ...file?.origins },
    origins,
  );
  const fileDataDirectories = [file?.values['data-dir'], zoo?.options['data-dir']].flatMap((one) =>
    one ? [expandHome(one)] : [],
  );
  return { settings, origins, zoo, zooPath, configPath: path, fileDataDirectories, warnings };
}
