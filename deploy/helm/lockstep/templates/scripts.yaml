apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "lockstep.name" . }}-scripts
data:
  # Not a variable of the members, because a change of one would restart them.
  replicas: {{ quote .Values.replicas }}
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
