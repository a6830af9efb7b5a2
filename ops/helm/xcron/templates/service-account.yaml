{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "xcron.serviceAccount" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
  annotations: {{- .Values.serviceAccount.annotations | default dict | toYaml | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
