# docs/kubernetes.md explains how to install the chart.

# single: one node. sidecar: three pods, each with a NATS server. external: three pods that use an existing NATS.
# An upgrade cannot change between one pod and three.
mode: single

image:
  # Required: the image that you built from ops/Dockerfile, without its tag.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the resources, up to 30 characters. The default is the release name.
fullnameOverride: ""

# An existing Secret with the key api-token. Three pods also need cluster-secret, and sidecar mode needs nats-password,
# which must consist of letters and digits. The default is the name of the resources.
existingSecret: ""

# Other settings from docs/settings.md, by flag name. Example: { default-timezone: Europe/Berlin }
settings:
  trace-context: continue
# Additional environment variables, in Kubernetes syntax. Use them for settings that come from a Secret.
extraEnv: []

# How long a graceful shutdown waits for in-flight callbacks. The pod's grace period is 30 seconds longer.
stopTimeoutSeconds: 35

# Runs the pods without xcron, so that "kubectl exec" can run "xcron store" commands on their volumes.
maintenance: false
# Makes pods with an empty volume join the existing cluster instead of bootstrapping one. Set it after a restore.
join: false

persistence:
  size: 10Gi
  # The default is the cluster's default class.
  storageClass: ""

nats:
  sidecar:
    image: nats:2.12-alpine
    resources:
      requests: { cpu: 100m, memory: 64Mi }
  external:
    # Example: ["nats://nats-0.nats:4222", "nats://nats-1.nats:4222"]
    urls: []
    # password, token, seed, creds or none. The credential is the key nats-AUTH of existingSecret, such as nats-creds.
    auth: password
    # Used only with a password.
    user: xcron
    # An existing Secret with the key ca.crt. With clientCertificate, it also needs tls.crt and tls.key.
    tlsSecret: ""
    clientCertificate: false
    # For servers with handshake_first.
    tlsFirst: false

# Scheduled backups are off until you set either s3.url or existingClaim.
backup:
  interval: 1h
  keep: 24
  s3:
    # s3://BUCKET/PREFIX
    url: ""
    endpoint: ""
    region: ""
    # An existing Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN.
    existingSecret: ""
  # A PersistentVolumeClaim for the backups. Three pods need the access mode ReadWriteMany.
  existingClaim: ""

# The secrets that tasks use for signatures and headers. Each key of a Secret is one secret.
callbackSecrets:
  # An existing Secret that every xcron namespace may use.
  shared: ""
  # Secrets that belong to one xcron namespace. Example: { mail: { existingSecret: mail-callbacks, keys: [billing] } }
  namespaces: {}

metrics:
  # Adds prometheus.io/* annotations to the pods. They cannot carry the token, so the scrape job must send it.
  annotations: true
  # The "job" label that the PodMonitor sets and the alerts select. It must be unique for each release.
  # The default is NAMESPACE/NAME.
  job: ""
  # These two resources need the Prometheus Operator. Their labels must match its selectors.
  podMonitor:
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}

resources:
  requests: { cpu: 250m, memory: 512Mi }
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
