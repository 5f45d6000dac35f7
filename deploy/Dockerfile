# Build from the repository's root: docker build -f deploy/Dockerfile -t lockstep-server .
FROM node:24-bookworm-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts --no-audit --no-fund
RUN npm pack --silent
RUN npm install --global --offline --prefix /opt/lockstep ./lockstep-server-*.tgz

FROM node:24-bookworm-slim
COPY --from=build /opt/lockstep /opt/lockstep
RUN install -d -o 1000 -g 1000 -m 0700 /var/lib/lockstep
ENV PATH=/opt/lockstep/bin:$PATH
ENV LOCKSTEP_DATA_DIR=/var/lib/lockstep/data
ENV LOCKSTEP_LISTEN_ETCD=0.0.0.0:2379
ENV LOCKSTEP_LISTEN_ZOOKEEPER=0.0.0.0:2181
ENV LOCKSTEP_LISTEN_REDIS=0.0.0.0:6379
ENV LOCKSTEP_LISTEN_ADMIN=0.0.0.0:7070
# The base image's user `node`, by number so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
VOLUME /var/lib/lockstep
EXPOSE 2181 2379 2380 6379 7070
ENTRYPOINT ["lockstep"]
CMD ["serve"]
