import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { TOOLS } from '../../support/tools.ts';

const PROGRAM = `
import sys
from alembic.autogenerate import produce_migrations, render_python_code
from alembic.migration import MigrationContext
from alembic.operations import Operations
import sqlalchemy as sa

models = sa.MetaData()
sa.Table('stock', models, sa.Column('books', sa.Integer))
include_name = None
exec(sys.argv[2])
with sa.create_engine(sys.argv[1]).begin() as connection:
    context = MigrationContext.configure(connection, opts={'include_name': include_name})
    op = Operations(context)
    exec('if True:\\n' + render_python_code(produce_migrations(context, models).upgrade_ops))
`;

/** Autogenerates and runs the migration of an application whose only model is `stock`. */
export function migrate(url: string, settings = ''): void {
  const env = { ...process.env, PYTHONPATH: join(TOOLS, 'alembic') };
  execFileSync('python3', ['-', url, settings], { env, input: PROGRAM, stdio: 'pipe' });
}
