#!/usr/bin/env bash
# roll.sh [--no-heal]: gives the hosts of a Compose cluster the image and the settings of .env, one host at a time.
# Run it where you run Compose. It ends at the first host that does not come back, and leaves the others as they are.
set -euo pipefail
start_s=${KOFN_ROLL_START_SECONDS:-300}
heal_time=${KOFN_ROLL_HEAL_TIME:-1h}
option=$*
label=com.docker.compose

die() {
  printf 'roll.sh: %s\n' "$*" >&2
  exit 1
}

[[ $option =~ ^(--no-heal)?$ ]] || die "usage: docker/roll.sh [--no-heal]"
[[ $start_s =~ ^[1-9][0-9]*$ ]] || die "KOFN_ROLL_START_SECONDS is a number of seconds, such as 300"
compose=(docker compose)
if command -v docker-compose >/dev/null; then compose=(docker-compose); fi

# ask HOST ARGUMENT...: goes past Compose, whose first version takes a second to start.
ask() {
  docker exec "$(docker ps -q -f "label=$label.project=$project" -f "label=$label.service=$1" \
    -f "label=$label.oneoff=False")" kofn "${@:2}"
}

# Compose leaves a container alone if nothing has changed for it.
renew() { "${compose[@]}" up -d --no-deps "$@" </dev/null; }

await_start() {
  local end=$((SECONDS + start_s))
  until ask "$1" ready read &>/dev/null; do
    if ((SECONDS >= end)); then
      "${compose[@]}" logs --tail 10 "$1" >&2
      die "$1 does not serve after $start_s s; correct .env and run \`$0\` again"
    fi
    sleep 1
  done
}

await_heal() {
  [ "$option" = --no-heal ] || ask "$1" heal watch --timeout "$heal_time" ||
    die "the cluster is not known to be fully healed; \`${compose[*]} exec $1 kofn status\` says why," \
      "and \`$0 --no-heal\` continues without waiting"
}

# A healed cluster can still need the host, if another drive is full. An image without `ready stop` exits 2.
await_approval() {
  local said
  if [ "$option" = --no-heal ]; then return; fi
  for _ in {1..30}; do
    await_heal "$1"
    if said=$(ask "$1" ready stop 2>&1) || (($? == 2)); then return; fi
    sleep 1
  done
  die "$1 must not stop now: $said; \`$0 --no-heal\` restarts it anyway"
}

hosts=$("${compose[@]}" config --services | grep -Ex 'n[0-9]+' | sort -V) ||
  die "Compose finds no hosts n1, n2 and so on; run this in the directory that holds .env"
container=$("${compose[@]}" ps -aq | tail -n 1)
[ -n "$container" ] || die "this cluster has no containers; \`${compose[*]} up -d\` starts it"
project=$(docker inspect -f "{{index .Config.Labels \"$label.project\"}}" "$container")
serving=() down=()
for host in $hosts; do
  if ask "$host" ready read &>/dev/null; then serving+=("$host"); else down+=("$host"); fi
done

# Hosts that are down come first, because the cluster cannot become whole without them.
if ((${#down[@]})); then renew "${down[@]}"; fi
for host in ${down[@]+"${down[@]}"}; do await_start "$host"; done
for host in ${serving[@]+"${serving[@]}"}; do
  await_approval "$host"
  renew "$host"
  await_start "$host"
done
await_heal "$host"
echo "all hosts serve with the image and the settings of .env"
