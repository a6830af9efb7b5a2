# The same three nodes with HTTPS. The certificate is in the secret xcron-tls.
# It must cover xcron and *.xcron-nodes.NAMESPACE.svc.
#   kubectl create secret tls xcron-tls --cert=cert.pem --key=key.pem
resources: [../kubernetes]
patches: [path: nodes.yaml]
