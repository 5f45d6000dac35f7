// Extensions that need no syntax which a repository's host would show as noise.
/** @import { MarkdownRenderer } from 'vitepress' */

/** @type {Record<string, string>} */
const LANGUAGES = { js: 'Node.js', python: 'Python', go: 'Go', java: 'Java', sh: 'Shell' };

/**
 * Between `<!-- tabs -->` and `<!-- /tabs -->`, each code block and the text before it are one tab.
 * The markup is that of VitePress's code groups.
 * @param {MarkdownRenderer} md
 */
export function languageTabs(md) {
  md.core.ruler.push('language-tabs', ({ tokens, Token, env }) => {
    /** @param {string} content */
    const html = (content) => Object.assign(new Token('html_block', '', 0), { content });
    /** @param {string} word */
    const marker = (word) =>
      tokens.findIndex((one) => one.type === 'html_block' && one.content === `<!-- ${word} -->\n`);
    for (let start = marker('tabs'); start >= 0; start = marker('tabs')) {
      const end = marker('/tabs');
      if (end < start || tokens[end - 1]?.type !== 'fence') {
        throw new Error(`${env.relativePath}: tabs must end with a code block and <!-- /tabs -->`);
      }
      const rest = tokens.slice(start + 1, end);
      const blocks = [];
      let labels = '';
      for (const [at, fence] of rest.filter(({ type }) => type === 'fence').entries()) {
        const id = `tab-${start}-${at}`;
        labels += `<input type="radio" name="tabs-${start}" id="${id}"${at ? '' : ' checked'}>`;
        labels += `<label for="${id}">${LANGUAGES[fence.info] ?? fence.info}</label> `;
        blocks.push(html(`<div class="vp-block${at ? '' : ' active'}">`));
        blocks.push(...rest.splice(0, rest.indexOf(fence) + 1), html('</div>'));
      }
      const head = `<div class="vp-code-group"><div class="tabs">${labels}</div>`;
      const group = [html(`${head}<div class="blocks">`), ...blocks, html('</div></div>')];
      tokens.splice(start, end - start + 1, ...group);
    }
  });
}

/** @param {MarkdownRenderer} md */
export function diagrams(md) {
  md.core.ruler.push('diagrams', ({ tokens }) => {
    for (const token of tokens.filter(({ info }) => info === 'mermaid')) {
      token.type = 'html_block';
      token.content = `<Diagram source="${md.utils.escapeHtml(token.content)}" />`;
    }
  });
}

/**
 * Vue would evaluate `{{x}}`, and take a placeholder such as `<name>` for an element.
 * @param {MarkdownRenderer} md
 */
export function literalText({ renderer, utils }) {
  const render = renderer.render.bind(renderer);
  renderer.render = (...all) => render(...all).replaceAll('{{', '&#123;&#123;');
  renderer.rules.html_inline = (tokens, at) => {
    const tag = tokens[at]?.content ?? '';
    return /^(&|<!--|<\/?(a|br)\b)/.test(tag) ? tag : utils.escapeHtml(tag);
  };
}
