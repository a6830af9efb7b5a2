{{- define "xcron.natsConf" -}}
server_name: $NATS_NAME
# Only the node in this pod connects as a client.
listen: "127.0.0.1:4222"
http: "127.0.0.1:8222"

authorization {
  users: [
    {
      user: xcron
      password: $NATS_PASSWORD
      permissions: {
        publish: ["xcron.>", "_INBOX.>", "$SRV.>"]
        subscribe: ["xcron.>", "_INBOX.>", "$SRV.>"]
      }
    }
  ]
}

cluster {
  name: xcron
  listen: "0.0.0.0:6222"
  no_advertise: true
  # A route receives all messages, so other pods on the network must not be able to open one.
  authorization { user: route, password: $NATS_PASSWORD }
  routes: [ $NATS_ROUTE_0, $NATS_ROUTE_1, $NATS_ROUTE_2 ]
}
{{- end }}

{{/*
An init container with restartPolicy Always is a sidecar: Kubernetes starts it before xcron, and stops it only after xcron
has exited. A graceful shutdown needs NATS to transfer leadership and to report the results of in-flight callbacks.
*/}}
{{- define "xcron.natsSidecar" -}}
- name: nats
  image: {{ quote .Values.nats.sidecar.image }}
  restartPolicy: Always
  # NATS reads the password as part of a URL. If it cannot parse that, it writes the whole URL to its log.
  command:
    - sh
    - -c
    - |
      case $PASSWORD in '' | *[!A-Za-z0-9'!&$*()+.:=@_~'-]*)
        echo 'NATS does not start, because nats-password is empty or has a character that it cannot use, such as / or a final line break.'
        echo 'Allowed are letters, digits and !&$*()+.:=@_~-'
        exit 1
      esac
      exec nats-server "$@"
    - nats-server
  args: [--config, /etc/nats/nats.conf]
  terminationMessagePolicy: FallbackToLogsOnError
  env:
    - name: NATS_NAME
      valueFrom: { fieldRef: { fieldPath: metadata.name } }
    - name: PASSWORD
      valueFrom: { secretKeyRef: { name: {{ include "xcron.secret" . }}, key: nats-password } }
    {{- /* Quoted because NATS parses the value as nats.conf syntax, where 12e34f is a malformed number. */}}
    - { name: NATS_PASSWORD, value: '"$(PASSWORD)"' }
    {{- range until 3 }}
    - { name: NATS_ROUTE_{{ . }}, value: "nats://route:$(PASSWORD)@{{ include "xcron.name" $ }}-{{ . }}.{{ include "xcron.domain" $ }}:6222" }
    {{- end }}
  ports:
    - { name: nats-route, containerPort: 6222 }
  startupProbe:
    exec: { command: [wget, -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"] }
    periodSeconds: 1
    timeoutSeconds: 5
    failureThreshold: 60
  livenessProbe:
    exec: { command: [wget, -q, -O, /dev/null, "http://127.0.0.1:8222/healthz"] }
    timeoutSeconds: 5
  resources: {{- toYaml .Values.nats.sidecar.resources | nindent 4 }}
  securityContext: {{- include "xcron.containerSecurity" . | nindent 4 }}
  volumeMounts:
    - { name: nats-configuration, mountPath: /etc/nats, readOnly: true }
{{- end }}
