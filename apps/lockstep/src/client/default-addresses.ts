/** The addresses of the demo's members. */
export const DEFAULT_ADMIN = ['127.0.0.1:7070', '127.0.0.1:27070', '127.0.0.1:37070'];
export const DEFAULT_REDIS = ['127.0.0.1:6379', '127.0.0.1:26379', '127.0.0.1:36379'];
export const DEFAULT_ETCD = ['127.0.0.1:2379', '127.0.0.1:22379', '127.0.0.1:32379'];
