# The image of the server and its shell. From the repository's directory:
#
#   docker build --file docker/Dockerfile --tag localhost/tskeeper:0.12.0 .
#
# docs/operating/containers.md says how to run it.

# One native build serves all platforms: the program is JavaScript, and the binding for Kerberos comes prebuilt for each.
FROM --platform=$BUILDPLATFORM node:26-slim AS build
WORKDIR /source
COPY . .
# For `tskeeper version`: the build has no .git.
ARG TSKEEPER_COMMIT
RUN npm ci && npm run release:pack \
  && mkdir /tskeeper && tar -xzf release/tskeeper-*.tar.gz -C /tskeeper --strip-components=1 \
  && node scripts/release/add-kerberos.ts /tskeeper

FROM node:26-slim
# The library is for Kerberos. The health checks of charts and compose files call the programs.
RUN apt-get update && apt-get install --yes --no-install-recommends curl libgssapi-krb5-2 netcat-openbsd openssl procps wget \
  && rm -rf /var/lib/apt/lists/*
COPY --from=build /tskeeper /opt/tskeeper
COPY docker/entrypoint.sh /usr/local/bin/entrypoint.sh
# The entry point's path in the official ZooKeeper image.
COPY docker/entrypoint.sh /docker-entrypoint.sh
COPY docker/lay-out.sh docker/other-images.sh /opt/tskeeper/docker/

ENV PATH=/opt/tskeeper/bin:$PATH \
  ZOO_CONF_DIR=/conf \
  ZOOCFGDIR=/conf \
  ZOO_DATA_DIR=/data \
  ZOO_DATA_LOG_DIR=/datalog \
  ZOO_LOG_DIR=/logs

# Rename the existing user 1000 to zookeeper. Add it to root's group, which may write to the volumes of other images.
RUN groupmod --new-name zookeeper node && usermod --login zookeeper --home /data --append --groups root node \
  && sh /opt/tskeeper/docker/lay-out.sh
USER 1000

VOLUME ["/data", "/datalog", "/logs"]
# Clients, followers, votes, HTTP administration.
EXPOSE 2181 2888 3888 8080

STOPSIGNAL SIGTERM
# An archive serves no clients, so it fails `zkServer.sh status`. It is healthy while it follows a leader.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ZOOCFGDIR="$ZOO_CONF_DIR" zkServer.sh status | awk '1; /^Mode: |is an archive.*It follows server/ { ok = 1 } END { exit !ok }'

ENTRYPOINT ["/usr/local/bin/entrypoint.sh"]
CMD ["zkServer.sh", "start-foreground"]
