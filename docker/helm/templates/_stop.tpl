{{/* The preStop hook, which keeps a terminating pod serving while the cluster needs it. It waits in this order:

1. While this pod is needed because another is offline or has a full drive, for at most awaySeconds.
2. For settleSeconds. The pod that restarted last has a new address, which a DNS cache may still hide from a third pod.
   That pod has a quorum only with this one.
3. Until the cluster has healed, for at most healSeconds. A restarted pod is ready while it still rebuilds from this
   pod's chunks.
   A pod that has had no read quorum for settleSeconds skips this step. It waits at least 8 s for one, because it may
   still be connecting to the old address of a pod that has just restarted.
4. For drainSeconds, without further checks. Pods that are all deleted together thus do not wait for each other.

`helm uninstall` deletes both Services, which ends steps 1 to 3. DNS shows that without any access to the API.
An older image exits 2 for a form of `kofn ready` that it lacks. */}}
{{- define "kofn.preStop" -}}
{{- $name := include "kofn.name" . }}
{{- $domain := print .Release.Namespace ".svc." (trimSuffix "." .Values.clusterDomain) "." -}}
away={{ include "kofn.awaySeconds" . }} settle={{ include "kofn.settleSeconds" . }} heal={{ .Values.stop.healSeconds }}
began=$(date +%s) alone=$((settle > 8 ? settle : 8))
needed_at=$began ready_at=$((began - 1))
until kofn ready uninstall {{ $name }}.{{ $domain }} &&
      kofn ready uninstall {{ $name }}-peers.{{ $domain }}; do
  now=$(date +%s) answer=0
  kofn ready read && ready_at=$now && { kofn ready stop; answer=$?; }
  if { [ $answer = 1 ] || [ $answer = 4 ]; } && [ $now -lt $((began + away)) ]; then
    needed_at=$now
  elif [ $now -gt $((ready_at + alone)) ] || [ $now -ge $((needed_at + settle + heal)) ]; then
    break
  elif [ $now -ge $((needed_at + settle)) ] && [ $answer != 3 ] && [ $answer != 4 ] && kofn heal watch --timeout 2s; then
    break
  fi
  sleep 1
done >/dev/null 2>&1
sleep {{ .Values.stop.drainSeconds }}
{{- end }}
