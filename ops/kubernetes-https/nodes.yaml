apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: xcron
spec:
  template:
    spec:
      containers:
        - name: xcron
          env:
            # These values must not reference other variables: kustomize puts them first, before the others are defined.
            - { name: SCHEME, value: https }
            - { name: XCRON_TLS_CERT, value: /etc/xcron/tls/tls.crt }
            - { name: XCRON_TLS_KEY, value: /etc/xcron/tls/tls.key }
          startupProbe: { httpGet: { scheme: HTTPS } }
          livenessProbe: { httpGet: { scheme: HTTPS } }
          readinessProbe: { httpGet: { scheme: HTTPS } }
          volumeMounts:
            - { name: tls, mountPath: /etc/xcron/tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: xcron-tls }
