{{/*
An init container that keeps the further pods of "kubectl scale" from starting. Beside a single node, each of them would
be a scheduler of its own. In a cluster, each would become a voter, and still count for the quorum once it is gone.
*/}}
{{- define "xcron.replicaCheck" -}}
{{- $replicas := include "xcron.replicas" . -}}
- name: check-replicas
  image: {{ include "xcron.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command:
    - sh
    - -c
    - |
      [ "${POD_NAME##*-}" -lt {{ $replicas }} ] && exit
      {{- if eq .Values.mode "single" }}
      echo "$POD_NAME does not start, because it would be a separate scheduler with its own tasks."
      {{- else }}
      echo "$POD_NAME does not start, because this cluster has {{ $replicas }} members."
      {{- end }}
      echo "Run: kubectl scale statefulset {{ include "xcron.name" . }} --replicas {{ $replicas }}. To add pods, see docs/kubernetes.md."
      exit 1
  env:
    - name: POD_NAME
      valueFrom: { fieldRef: { fieldPath: metadata.name } }
  # "kubectl describe pod" then shows the reason too.
  terminationMessagePolicy: FallbackToLogsOnError
  # A ResourceQuota rejects a container without resources. These add nothing to the pod's, because it ends first.
  resources: {{- toYaml .Values.resources | nindent 4 }}
  securityContext: {{- include "xcron.containerSecurity" . | nindent 4 }}
{{- end }}
