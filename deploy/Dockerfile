# Build from the repository's root: docker build -f deploy/Dockerfile -t lockstep-server .
FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY . .
# A release supplies its tarball instead of the source.
RUN [ -f lockstep-server-packed.tgz ] || { npm ci --ignore-scripts --no-audit --no-fund && npm pack --silent; }
RUN npm install --global --offline --prefix /opt/lockstep ./lockstep-server-*.tgz

FROM node:26-bookworm-slim
# For Kerberos logins. A member loads the library only if its JAAS file asks for them.
RUN apt-get update -q && \
  apt-get install -y -q --no-install-recommends libgssapi-krb5-2 && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/lockstep /opt/lockstep
RUN install -d -o 1000 -g 1000 -m 0700 /var/lib/lockstep
ENV PATH=/opt/lockstep/bin:$PATH
ENV LOCKSTEP_DATA_DIR=/var/lib/lockstep/data
# A file and no variables: variables would reopen the plain ports that a mounted file closes.
COPY deploy/docker.yaml /etc/lockstep/lockstep.yaml
ENV LOCKSTEP_CONFIG=/etc/lockstep/lockstep.yaml
# The base image's user `node`, by number so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
VOLUME /var/lib/lockstep
EXPOSE 2181 2281 2379 2380 6379 6380 7070 8501
ENTRYPOINT ["lockstep"]
CMD ["serve"]
