import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';

const path = (name: string) => fileURLToPath(new URL(`../../deploy/${name}`, import.meta.url));

export const RULES_FILE = path('prometheus/alerts.yaml');
export const RULE_TESTS_FILE = path('prometheus/alerts.test.yaml');

export const RULES: { alert: string; expr: string }[] = parse(readFileSync(RULES_FILE, 'utf8'))
  .groups[0].rules;

export const DASHBOARD_QUERIES: string[] = JSON.parse(
  readFileSync(path('grafana/lockstep.json'), 'utf8'),
).panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
