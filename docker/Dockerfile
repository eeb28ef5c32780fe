# kofn in a container: the program and the libraries it needs, run by a user without rights.
#
#   docker build -t kofn -f docker/Dockerfile .
#
# Plain instructions only, so that the classic builder (no BuildKit) builds it too.
FROM debian:trixie-slim AS build
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      gcc libc6-dev cmake ninja-build pkg-config libuv1-dev libisal-dev libllhttp-dev liblmdb-dev \
      libssl-dev libyaml-dev libjansson-dev libexpat1-dev libxxhash-dev \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY CMakeLists.txt ./
COPY config config
COPY codec codec
COPY storage storage
COPY server server
RUN cmake -S . -B /build -G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo -DKOFN_TESTS=OFF -DCMAKE_INSTALL_PREFIX=/usr \
 && cmake --build /build \
 && DESTDIR=/out cmake --install /build --strip
COPY docker/three.yml docker/six.yml /out/etc/kofn/
# A checkout's umask must not decide who may read them.
RUN chmod 755 /out/etc/kofn && chmod 644 /out/etc/kofn/*.yml

FROM debian:trixie-slim
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      libuv1t64 libisal2 libllhttp9.2 liblmdb0 libssl3t64 libyaml-0-2 libjansson4 libexpat1 libxxhash0 \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/*.log /var/log/apt \
 # A new named volume takes the owner of the directory that it covers: these are the user's.
 && groupadd --system --gid 10001 kofn \
 && useradd --system --uid 10001 --gid kofn --home-dir /var/lib/kofn --no-create-home --shell /usr/sbin/nologin kofn \
 && install -d -o kofn -g kofn -m 750 /data /data/d1 /data/d2 /data/d3 /data/d4 /var/lib/kofn
COPY --from=build /out/ /
# A name is asked for again soon: that of a container that was down resolves as soon as it runs.
ENV RES_OPTIONS="timeout:1 attempts:2"
USER kofn
WORKDIR /var/lib/kofn
# S3, peers. The admin port (9002) stays inside: docker exec ... kofn status.
EXPOSE 9000 9001
# Healthy: this host and those it sees can read every object. Nothing restarts because of it.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["kofn", "ready", "read"]
ENTRYPOINT ["kofn"]
CMD ["help"]
