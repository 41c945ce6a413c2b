{apiVersion: v2, name: bluegreen, description: Blue-green releases of the Rollout objects in a cluster, version: 0.3.0, appVersion: 0.3.0}
