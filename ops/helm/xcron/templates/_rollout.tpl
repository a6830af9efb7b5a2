{{/*
Rejects a rolling update that would lose the quorum or never finish. With podManagementPolicy Parallel, the controller
replaces the last pod whatever the state of the others, and ignores the disruption budget. "lookup" finds nothing under
"helm template", so these checks pass there.
*/}}
{{- define "xcron.validateRollout" -}}
{{- $name := include "xcron.name" . }}
{{- $down := list }}
{{- /* The pods that this upgrade adds are not members yet. */}}
{{- $current := (((lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec).replicas) | default 7 }}
{{- $replicas := int (min (include "xcron.replicas" .) (max $current 3)) }}
{{- range until $replicas }}
  {{- $podName := printf "%s-%d" $name . }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
  {{- $isServing := false }}
  {{- range ($pod.status).conditions }}
    {{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}
      {{- $isServing = true }}
    {{- end }}
  {{- end }}
  {{- range ($pod.spec).containers }}
    {{- if eq .name "xcron" }}
      {{- if not .readinessProbe }}
        {{- $isServing = false }}
      {{- end }}
      {{- range .env }}
        {{- if and $isServing (eq .name "XCRON_API_TOKEN") (.valueFrom).secretKeyRef }}
          {{- include "xcron.validateSecretChange" (dict "root" $ "oldName" .valueFrom.secretKeyRef.name) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if not $isServing }}
    {{- $down = append $down $podName }}
  {{- end }}
{{- end }}
{{- /* The last pod is replaced first, so it may be down. With more pods down, there is no quorum to lose. */}}
{{- $downMax := div (sub $replicas 1) 2 }}
{{- if and (eq (len $down) $downMax) (not (has (printf "%s-%d" $name (sub $replicas 1)) $down)) }}
  {{- fail (printf "%s is not ready, so replacing another pod would lose the quorum: repair it first, or set updateStrategy=OnDelete and delete the pods one at a time, starting with that one" (first $down)) }}
{{- end }}
{{- end }}

{{/* Rejects an upgrade that would delete a working pod, such as one that "kubectl scale" has added. */}}
{{- define "xcron.validateReplicas" -}}
{{- $name := include "xcron.name" . }}
{{- $replicas := int (include "xcron.replicas" .) }}
{{- range untilStep $replicas 7 1 }}
  {{- $podName := printf "%s-%d" $name . }}
  {{- range ((lookup "v1" "Pod" $.Release.Namespace $podName).status).conditions }}
    {{- if and (eq .type "Ready") (eq .status "True") }}
      {{- $advice := "set replicas to the number of pods, or remove the further pods from the cluster first" }}
      {{- if eq $.Values.mode "single" }}
        {{- $advice = "it has its own tasks, so follow docs/upgrade-notes.md#extra-pods-in-kubernetes first" }}
      {{- end }}
      {{- fail (printf "%s is running, and this upgrade would delete it: %s" $podName $advice) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Running pods follow changes to their own Secret, but not a switch to another one. */}}
{{- define "xcron.validateSecretChange" -}}
{{- $newName := include "xcron.secret" .root | trimAll "\"" }}
{{- $old := (lookup "v1" "Secret" .root.Release.Namespace .oldName).data }}
{{- $new := (lookup "v1" "Secret" .root.Release.Namespace $newName).data }}
{{- range $key := ternary (list "cluster-secret" "nats-password") (list "cluster-secret") (eq .root.Values.mode "sidecar") }}
  {{- if and $old $new (hasKey $old $key) (ne (get $old $key) (get $new $key)) }}
    {{- fail (printf "%s differs between the Secrets %s and %s, so a new pod could not reach the others: copy the value, or set updateStrategy=OnDelete and delete all pods together" $key $.oldName $newName) }}
  {{- end }}
{{- end }}
{{- end }}
