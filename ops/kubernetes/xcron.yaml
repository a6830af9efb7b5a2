# Three nodes of xcron. docs/kubernetes.md says how to build the image and make the secret.
# Clients use the service "xcron", which any node answers.
apiVersion: v1
kind: Service
metadata:
  name: xcron
spec:
  selector: { app: xcron }
  ports:
    - { name: http, port: 8000 }
---
# Gives each node a name that the others can reach. It leads to a node that is not ready, too.
apiVersion: v1
kind: Service
metadata:
  name: xcron-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: xcron }
  ports:
    - { name: http, port: 8000 }
---
# Three nodes go on without one of them, and not without two.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: xcron
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: xcron } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: xcron
spec:
  replicas: 3
  serviceName: xcron-nodes
  # The cluster is founded when all three are there, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: xcron } }
  template:
    metadata:
      labels: { app: xcron }
    spec:
      # Kubernetes would set variables such as XCRON_PORT, which look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # A stop waits up to 35 s for callbacks on their way, and begins 5 s late (preStop). With another XCRON_STOP_TIMEOUT, this is to
      # be 30 s longer than that.
      terminationGracePeriodSeconds: 65
      # By default, every name of a target would be looked up in four domains of the cluster first.
      dnsConfig: { options: [{ name: ndots, value: "2" }] }
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: xcron } }
      containers:
        - name: xcron
          # Name the image in your own registry.
          image: xcron:0.2.0
          env:
            - { name: SCHEME, value: http }
            - name: XCRON_NODE_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: XCRON_PEERS, value: "xcron-0,xcron-1,xcron-2" }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # With the namespace, so that pods of other ones reach it too: callbacks that report later get this address.
            - { name: XCRON_HTTP_URL, value: "$(SCHEME)://$(XCRON_NODE_ID).xcron-nodes.$(NAMESPACE).svc:8000" }
            # Not the volume itself, which may hold a folder lost+found.
            - { name: XCRON_DATA_DIR, value: /var/lib/xcron/data }
            - { name: XCRON_SECRETS_DIR, value: /etc/xcron/secrets }
            - { name: XCRON_NATS_URL, value: "nats://nats-0.nats:4222,nats://nats-1.nats:4222,nats://nats-2.nats:4222" }
            - { name: XCRON_NATS_USER, value: xcron }
            - name: XCRON_NATS_PASSWORD
              valueFrom: { secretKeyRef: { name: xcron, key: nats-password } }
            - name: XCRON_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: xcron, key: cluster-secret } }
            - name: XCRON_API_TOKEN
              valueFrom: { secretKeyRef: { name: xcron, key: api-token } }
          ports:
            - { name: http, containerPort: 8000 }
          # The services need a moment to learn that this pod goes. Until then they still send requests here.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          # A node answers /livez as soon as its data is open, which takes longer if a damaged state is made anew.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          # A node is ready when it has caught up, and only then an upgrade goes on to the next one. Without a leader no node is
          # ready. That is no reason to restart one.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 250m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/xcron }
            - { name: secrets, mountPath: /etc/xcron/secrets, readOnly: true }
      volumes:
        # What callbacks are signed with, and what their headers name: see docs/callbacks.md.
        - name: secrets
          secret: { secretName: xcron-callbacks, optional: true }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
