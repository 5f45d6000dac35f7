import { useData, withBase } from 'vitepress';
import { defineComponent, h, onMounted, ref, watch } from 'vue';

/**
 * @typedef {object} Mermaid
 * @property {(options: object) => void} initialize
 * @property {(id: string, source: string) => Promise<{ svg: string }>} render
 */

/** @type {Promise<Mermaid> | undefined} */
let loading;
let drawings = 0;

function loadMermaid() {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement('script');
    script.src = withBase('/mermaid.js');
    script.onload = () => resolve(Reflect.get(window, 'mermaid'));
    script.onerror = reject;
    document.head.append(script);
  });
  return loading;
}

/** A Mermaid diagram. It shows its source until Mermaid has loaded. */
export const Diagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData();
    const svg = ref('');
    const draw = async () => {
      const mermaid = await loadMermaid();
      mermaid.initialize({ startOnLoad: false, theme: isDark.value ? 'dark' : 'neutral' });
      svg.value = (await mermaid.render(`diagram-${++drawings}`, props.source)).svg;
    };
    onMounted(draw);
    watch(isDark, draw);
    return () =>
      svg.value
        ? h('div', { class: 'diagram', innerHTML: svg.value })
        : h('pre', { class: 'diagram' }, props.source);
  },
});
