{{- define "xcron.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "xcron.secret" -}}
{{ .Values.existingSecret | default (include "xcron.name" .) | quote }}
{{- end }}

{{- define "xcron.job" -}}
{{ .Values.metrics.job | default (printf "%s/%s" .Release.Namespace (include "xcron.name" .)) }}
{{- end }}

{{- define "xcron.selector" -}}
app.kubernetes.io/name: xcron
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "xcron.labels" -}}
{{ include "xcron.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The DNS suffix of a pod. It includes the namespace, because jobs in other namespaces send reports to a node's URL. */}}
{{- define "xcron.domain" -}}
{{ include "xcron.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "xcron.containerSecurity" -}}
allowPrivilegeEscalation: false
capabilities: { drop: [ALL] }
{{- end }}
