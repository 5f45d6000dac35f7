// For `vite preview`: a path without a page is a 404.
export default { appType: 'mpa', preview: { host: '127.0.0.1' } };
