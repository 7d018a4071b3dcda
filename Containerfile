# SPDX-License-Identifier: Apache-2.0
# An image that runs one node without root. See docs/guides/containers.md.
ARG BASE=debian:13-slim

FROM $BASE AS build
COPY . /source
WORKDIR /source
# The installer adds the build packages. The archive lists the packages that its programs need.
RUN OPT=-O2 ./install.sh --no-start && packaging/offline.sh --no-packages /archive && \
    mkdir /programs && tar -xzf /archive/p2pos-*.tar.gz -C /programs && \
    install -m 0755 packaging/examples/container-entrypoint.sh /programs/bin/

FROM $BASE
COPY --from=build /programs /usr/local
# A new volume takes the owner of the directory on which it is mounted.
RUN apt-get update -qq && \
    DEBIAN_FRONTEND=noninteractive xargs -a /usr/local/share/doc/p2pos/depends \
        apt-get install -y -qq --no-install-recommends ca-certificates && \
    apt-get clean && rm -rf /var/lib/apt/lists/* && \
    useradd --uid 4100 --user-group --home-dir /data --shell /usr/sbin/nologin p2pos && \
    install -d -o p2pos -g p2pos -m 0750 /data /cluster
USER 4100:4100
ENV P2POS_SOCKET=/data/p2posd.sock
VOLUME /data
EXPOSE 4100/tcp 4100/udp
ENTRYPOINT ["container-entrypoint.sh"]
