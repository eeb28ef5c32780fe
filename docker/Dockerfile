# kofn in a container: the program and the libraries it needs, run by a user without rights.
# docs/deploy/docker.md has the commands that build it. The classic builder (no BuildKit) builds it for its own machine.
# `./run release` takes the settings of its images from the last stages. config/package/release/image.py makes their
# files, so a file that is added to /out or /minio must be added there too.
ARG BASE=debian:trixie-slim
ARG BUILDER=debian:trixie-slim
FROM $BASE AS base

# This stage makes /out, all that the image adds to its base. No other runs a command, so none needs an emulator.
FROM --platform=${BUILDPLATFORM:-linux} $BUILDER AS build
# `docker image prune` finds the layers of this stage by the label.
LABEL kofn.stage=build
ARG TARGETARCH
COPY .python-version /src/
COPY config/package/toolchain.sh /src/config/package/
RUN arch=${TARGETARCH:-$(dpkg --print-architecture)} \
 && case $arch in \
      amd64 | arm64) ;; \
      *) echo "there is no build for $arch; use --platform linux/amd64 or linux/arm64" >&2; exit 1 ;; \
    esac \
 && dpkg --add-architecture "$arch" && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ninja-build pkgconf ca-certificates \
      $(printf "lib%s-dev:$arch " c6 uv1 isal llhttp lmdb ssl yaml jansson expat1 xxhash zstd curl4-openssl cjose \
        argon2) \
 && bash /src/config/package/toolchain.sh /toolchain "$arch"
# apt fetches the libraries that the base lacks. Scanners of images find their versions in status.d.
COPY --from=base /var/lib/dpkg/status /base-status
RUN mkdir -p /debs /out/var/lib/dpkg/status.d && apt-get update \
 && apt-get install -y --download-only --no-install-recommends --no-upgrade -o Dir::State::status=/base-status \
      -o Dir::Cache::archives=/debs -o "APT::Architecture=${TARGETARCH:-$(dpkg --print-architecture)}" \
      libuv1t64 libisal2 libllhttp9.2 liblmdb0 libssl3t64 libyaml-0-2 libjansson4 libexpat1 libxxhash0 \
      libzstd1 libcurl4t64 libcjose0 libargon2-1 \
 && for deb in /debs/*.deb; do \
      dpkg-deb -x "$deb" /out && dpkg-deb -f "$deb" >"/out/var/lib/dpkg/status.d/$(dpkg-deb -f "$deb" Package)" || exit; \
    done \
 # Only the target minio gets the program curl. Its library is one of the above.
 && mkdir -p /minio/var/lib/dpkg/status.d && cd /tmp \
 && apt-get download "curl:${TARGETARCH:-$(dpkg --print-architecture)}" \
 && dpkg-deb -x curl_*.deb /minio && dpkg-deb -f curl_*.deb >/minio/var/lib/dpkg/status.d/curl \
 && install -d -m 777 /minio/data /minio/bitnami/minio/data \
 && groupadd --gid 10001 kofn \
 && useradd --uid 10001 --gid kofn --home-dir /var/lib/kofn --no-create-home --shell /usr/sbin/nologin kofn \
 && cp -P --parents /etc/passwd /etc/group /usr/lib/ssl/cert.pem /out \
 # Webhooks over HTTPS need Debian's certificates. Those that only the builder trusts stay out.
 && mkdir -p /out/etc/ssl/certs \
 && awk 1 /usr/share/ca-certificates/mozilla/*.crt >/out/etc/ssl/certs/ca-certificates.crt \
 # A new named volume takes owner and mode from the directory that it covers. Docker and OpenShift put an unknown user
 # id into group 0. What kofn creates in these directories is closed to all but its owner.
 && cd /out && install -d -o kofn -g 0 -m 775 data data/d1 data/d2 data/d3 data/d4 var/lib/kofn
WORKDIR /src
COPY CMakeLists.txt ./
COPY config config
COPY codec codec
COPY storage storage
COPY server server
RUN PATH=/toolchain/bin:$PATH \
 && cmake -S . -B /build -G Ninja --toolchain /toolchain/target.cmake -DCMAKE_BUILD_TYPE=Release -DKOFN_TESTS=OFF \
      -DCMAKE_INSTALL_PREFIX=/usr \
 && cmake --build /build -j "$(nproc)" \
 && DESTDIR=/out cmake --install /build --strip
COPY docker/three.yml docker/six.yml docker/grown.yml /out/etc/kofn/
COPY docker/minio /minio/usr/bin/
# A checkout's umask must not decide who may read them.
RUN chmod 755 /out/etc/kofn /minio/usr/bin /minio/usr/bin/* && chmod 644 /out/etc/kofn/*.yml

FROM base AS locked
COPY --from=build /out/ /
# A name is asked for again soon: that of a container that was down resolves as soon as it runs.
ENV RES_OPTIONS="timeout:1 attempts:2"
# An unknown user id has no home of its own. `container` makes kofn's advice fit a container.
ENV HOME=/var/lib/kofn container=oci
# Kubernetes accepts only a number as proof that the user is not root.
USER 10001
WORKDIR /var/lib/kofn
# S3, peers, console. The admin port (9002) stays inside: docker exec ... kofn status.
EXPOSE 9000 9001 9003
# Healthy: this host and those it sees can read every object. Nothing restarts because of it.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["kofn", "ready", "read"]
ENTRYPOINT ["kofn"]
CMD ["server", "/data"]

# `--target minio` takes the place of MinIO's or Bitnami's image in a Compose file (docs/deploy/from-minio.md).
FROM locked AS minio
LABEL kofn.stage=minio
COPY --from=build /minio/ /
# Compose files give the usual admin port to S3 or the console too often.
ENV HOME=/root KOFN_SERVER_ADMIN_LISTEN=127.0.0.1:9902
# Docker creates the directory of a bind mount for root.
USER 0
WORKDIR /
VOLUME /data
ENTRYPOINT ["docker-entrypoint.sh"]
CMD []

# The last stage is what a build without --target makes.
FROM locked
