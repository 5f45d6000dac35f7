# A three-member cluster. See docs/install.md before you apply it.
apiVersion: v1
kind: Service
metadata:
  name: lockstep-peers
spec:
  clusterIP: None
  # A member is ready only with a quorum, so members must find each other before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockstep
  ports:
    - { name: peer, port: 2380 }
    - { name: admin, port: 7070 }
---
apiVersion: v1
kind: Service
metadata:
  name: lockstep
spec:
  selector:
    app.kubernetes.io/name: lockstep
  ports:
    - { name: etcd, port: 2379 }
    - { name: zookeeper, port: 2181 }
    - { name: redis, port: 6379 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockstep
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lockstep
spec:
  serviceName: lockstep-peers
  replicas: 3
  # The default would wait for the first pod to be ready, which needs the second.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lockstep
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: lockstep
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: lockstep
          # Replace this with the image that you built from deploy/Dockerfile and pushed.
          image: registry.example.com/lockstep-server:latest
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: lockstep-peers.$(NAMESPACE).svc
          args:
            - serve
            - --name=$(POD)
            - --data-dir=/var/lib/lockstep/data
            - --initial-cluster=lockstep-0=lockstep-0.$(DOMAIN):2380,lockstep-1=lockstep-1.$(DOMAIN):2380,lockstep-2=lockstep-2.$(DOMAIN):2380
            - --listen-peer=0.0.0.0:2380
            - --listen-etcd=0.0.0.0:2379
            - --listen-zookeeper=0.0.0.0:2181
            - --listen-redis=0.0.0.0:6379
            - --listen-admin=0.0.0.0:7070
            - --advertise-peer=$(POD).$(DOMAIN):2380
            - --advertise-etcd=$(POD).$(DOMAIN):2379
            - --advertise-zookeeper=$(POD).$(DOMAIN):2181
            - --advertise-redis=$(POD).$(DOMAIN):6379
            - --advertise-admin=$(POD).$(DOMAIN):7070
            - --log-format=json
          ports:
            - { name: peer, containerPort: 2380 }
            - { name: etcd, containerPort: 2379 }
            - { name: zookeeper, containerPort: 2181 }
            - { name: redis, containerPort: 6379 }
            - { name: admin, containerPort: 7070 }
          startupProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 2
            failureThreshold: 150
          # /livez needs no quorum: a restart would not bring a lost quorum back.
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
            timeoutSeconds: 3
          # A member sizes its heap and its limit for data from this limit.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/lockstep }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
