# Three nodes keep their quorum without one. A single node may be evicted too, or it would block every drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "xcron.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "xcron.selector" . | nindent 6 }}
