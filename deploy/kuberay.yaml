# A batch on Kubernetes with the KubeRay operator (1.5.1 or newer), see docs/jobs.md. It is untested.
# It needs an image with soundini (Dockerfile, Dockerfile.cuda), and a volume that all pods can write to, with the batch file and the clips.
# The images have no downloaded models. For the paper's method and fine mattes, point SOUNDINI_HOME at the volume, and run there once: soundini weights fetch recommended
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: soundini-media
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 200Gi
---
apiVersion: ray.io/v1
kind: RayJob
metadata:
  name: soundini-batch
spec:
  entrypoint: soundini batch /media/jobs.yaml --cluster auto --workers 16 --worker-cpus 4 --worker-memory 6GB
  shutdownAfterJobFinishes: true
  backoffLimit: 3 # a new attempt skips finished rows and resumes the others
  rayClusterSpec:
    rayVersion: "2.61.0" # as in constraints.txt, and so in the image
    authOptions:
      mode: token # Ray does not start without a token; the operator makes one and gives it to all pods
    enableInTreeAutoscaling: true
    headGroupSpec:
      rayStartParams:
        num-cpus: "0" # the head only distributes work
      template:
        spec:
          containers:
            - name: soundini
              image: soundini:latest
              env:
                - {name: RAY_USAGE_STATS_ENABLED, value: "0"}
              resources:
                requests: {cpu: "2", memory: 8Gi}
                limits: {memory: 8Gi}
              volumeMounts:
                - {name: media, mountPath: /media}
          volumes:
            - name: media
              persistentVolumeClaim: {claimName: soundini-media}
    workerGroupSpecs:
      - groupName: cpu
        minReplicas: 0
        maxReplicas: 16
        replicas: 1
        rayStartParams: {}
        template:
          spec:
            containers:
              - name: soundini
                image: soundini:latest
                env:
                  - {name: RAY_USAGE_STATS_ENABLED, value: "0"}
                resources:
                  requests: {cpu: "4", memory: 8Gi} # for a GPU: nvidia.com/gpu, the image of Dockerfile.cuda, and --worker-gpus 1 above
                  limits: {memory: 8Gi}
                volumeMounts:
                  - {name: media, mountPath: /media}
            volumes:
              - name: media
                persistentVolumeClaim: {claimName: soundini-media}
