# The image's settings for a single member. The admin port stays on loopback, for `docker exec`.
listen-etcd: 0.0.0.0:2379
listen-zookeeper: 0.0.0.0:2181
listen-redis: 0.0.0.0:6379
