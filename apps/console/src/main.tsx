import 'uplot/dist/uPlot.min.css';
import './styles/theme.css';
import './styles/base.css';
import './styles/widgets.css';
import './styles/shell.css';
import './styles/rows.css';
import './styles/locks.css';
import './styles/cluster.css';
import './styles/keys.css';
import './styles/work.css';
import { render } from 'preact';
import { App } from './shell/app.tsx';
import { startTheme } from './state/theme.ts';

startTheme();
render(<App />, document.getElementById('console')!);
