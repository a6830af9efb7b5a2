# Clients use this service, which routes to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "xcron.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
spec:
  {{- if eq .Values.mode "single" }}
  # A single pod keeps serving while it waits for its callbacks. Otherwise its endpoint would not be ready once it terminates.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "xcron.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8000, targetPort: http }
---
# Gives each pod a DNS name. The name resolves before the pod is ready, because readiness requires a quorum.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "xcron.name" . }}-nodes
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "xcron.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8000 }
    {{- if eq .Values.mode "sidecar" }}
    # A NATS server sends first, so a service mesh must not wait for the client in order to detect the protocol.
    - { name: nats-route, port: 6222, appProtocol: tcp }
    {{- end }}
