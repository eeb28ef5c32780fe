#!/bin/sh
# docker-entrypoint.sh: takes the commands of MinIO's image. Without one, it starts as Bitnami's image does.
set -eu

case ${1:-} in
  '') set -- ;;
  /opt/bitnami/scripts/minio/run.sh) shift ;;
  server | gateway | -*) exec minio "$@" ;;
  healthcheck) exec silo "$@" ;;
  admin | alias | anonymous | config | cors | mb | policy | ready | version) exec mc "$@" ;;
  *) exec "$@" ;;
esac

# Early releases of Bitnami's image had their volume at /data.
data=/data
if grep -q ' /bitnami[/ ]' /proc/self/mountinfo; then data=/bitnami/minio/data; fi
if [ "${MINIO_DATA_DIR_FILE:-}" ]; then MINIO_DATA_DIR=$(cat "$MINIO_DATA_DIR_FILE"); fi
set -- server "$@" "${MINIO_DATA_DIR:-$data}"
certs=${MINIO_CERTS_DIR:-/certs}
if [ -e "$certs/public.crt" ]; then set -- "$@" --certs-dir "$certs"; fi
unset MINIO_DATA_DIR MINIO_DATA_DIR_FILE MINIO_CERTS_DIR
if [ -z "${MINIO_ROOT_USER:-}${MINIO_ROOT_USER_FILE:-}${MINIO_ACCESS_KEY:-}${MINIO_ACCESS_KEY_FILE:-}" ]; then
  export MINIO_ROOT_USER=minio
fi
if [ -z "${MINIO_ROOT_PASSWORD:-}${MINIO_ROOT_PASSWORD_FILE:-}${MINIO_SECRET_KEY:-}${MINIO_SECRET_KEY_FILE:-}" ]; then
  export MINIO_ROOT_PASSWORD=miniosecret
fi
export KOFN_STARTED_AS=bitnami
exec minio "$@"
