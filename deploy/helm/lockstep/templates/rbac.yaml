{{- $name := include "lockstep.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-setup
  annotations: { argocd.argoproj.io/sync-wave: "-2" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-setup
  annotations: { argocd.argoproj.io/sync-wave: "-2" }
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
    resourceNames:
      - {{ $name }}-ca
      - {{ $name }}-member
      {{- range include "lockstep.clients" . | splitList "," | compact }}
      - {{ $name }}-client-{{ . }}
      {{- end }}
  # The manifest of 0.5.0 kept the admin token here.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames: [{{ $name }}-0]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch]
    resourceNames: [{{ $name }}-state]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
    resourceNames: [{{ $name }}]
  {{- $pods := list }}
  {{- range until 5 }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, delete]
    resourceNames: [{{ join ", " $pods }}]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
    resourceNames: [{{ join ", " $pods }}]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, delete]
    resourceNames: [data-{{ $name }}-3, data-{{ $name }}-4]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-setup
  annotations: { argocd.argoproj.io/sync-wave: "-2" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-setup }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-setup }
