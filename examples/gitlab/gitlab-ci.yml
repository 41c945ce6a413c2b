# A GitLab pipeline: lint the manifests in each pipeline, and release each commit on the default branch.
# Copy it to .gitlab-ci.yml, and set two CI/CD variables:
#   BLUEGREEN_SOURCE   the Git URL of your copy of bluegreen, with a commit: git+https://HOST/PATH.git@COMMIT
#   KUBECONFIG         a protected variable of type File, with access to the cluster
stages: [test, deploy]

.bluegreen:
  image: python:3.14
  before_script:
    - pip install "bluegreen[cli,kubernetes] @ $BLUEGREEN_SOURCE"

lint:
  extends: .bluegreen
  stage: test
  script:
    - bluegreen lint deploy/

release:
  extends: .bluegreen
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  resource_group: shop # one release at a time
  interruptible: false # a newer pipeline does not cancel a running release
  timeout: 30m # longer than --timeout and --rollback-timeout together
  script:
    - >-
      bluegreen run -f deploy/ --backend kubernetes --namespace shop
      --image "$CI_REGISTRY_IMAGE:$CI_COMMIT_SHA"
      --timeout 1200 --rollback-timeout 300
      --report release.xml --report release.html
  artifacts:
    when: always
    paths: [release.html]
    reports:
      junit: release.xml
