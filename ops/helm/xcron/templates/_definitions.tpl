{{- define "xcron.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "xcron.secret" -}}
{{ .Values.existingSecret | default (include "xcron.name" .) | quote }}
{{- end }}

{{- define "xcron.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- end }}

{{- define "xcron.replicas" -}}
{{ .Values.replicas | default (ternary 1 3 (eq .Values.mode "single")) }}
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

{{- define "xcron.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ .name | default (ternary (include "xcron.name" $) "" (not (empty .create))) }}{{ end }}
{{- end }}

{{/* The key of the Secret that Prometheus sends. */}}
{{- define "xcron.metricsTokenKey" -}}
{{- .Values.metrics.tokenKey | default "metrics-token" }}
{{- end }}

{{/* The default security contexts are not in values.yaml, because "helm upgrade --reuse-values" ignores new defaults. */}}
{{- define "xcron.podSecurity" -}}
{{- with .Values.podSecurityContext }}{{ toYaml . }}{{ else -}}
runAsNonRoot: true
runAsUser: 1000
runAsGroup: 1000
fsGroup: 1000
fsGroupChangePolicy: OnRootMismatch
seccompProfile: { type: RuntimeDefault }
{{- end }}
{{- end }}

{{- define "xcron.containerSecurity" -}}
{{- with .Values.securityContext }}{{ toYaml . }}{{ else -}}
allowPrivilegeEscalation: false
capabilities: { drop: [ALL] }
{{- end }}
{{- end }}
