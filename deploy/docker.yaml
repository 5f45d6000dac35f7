# The image's settings for a single member. The admin port stays on loopback, for `docker exec`.
# Once one protocol has a login or ACLs, the others' ports refuse clients, unless a setting names them.
default-host: 0.0.0.0
# As in Redis's image: a client on the host does not connect from the container's loopback.
redis-protected-mode: "no"
