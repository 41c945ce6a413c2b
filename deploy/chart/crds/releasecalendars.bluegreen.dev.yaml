apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: releasecalendars.bluegreen.dev}
spec:
  group: bluegreen.dev
  scope: Cluster
  names: {kind: ReleaseCalendar, listKind: ReleaseCalendarList, plural: releasecalendars, singular: releasecalendar}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    additionalPrinterColumns:
    - {name: Description, type: string, jsonPath: '.spec.windows[0].description'}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        description: Release windows for all rollouts of a cluster or a machine.
        type: object
        required: [spec]
        properties:
          spec:
            description: Release windows for all rollouts of a cluster or a machine.
            required: [windows]
            type: object
            properties:
              windows:
                description: Periods in which promotions are allowed or denied. Rollbacks are never held.
                type: array
                items:
                  description: A period. Set either schedule and duration, or from and to.
                  required: [kind]
                  type: object
                  properties:
                    kind:
                      description: Whether promotions are allowed only in this period, or denied in it. deny wins.
                      enum: [allow, deny]
                      type: string
                    schedule: {description: 'A cron expression with five fields, for the starts of a recurring window.', type: string,
                      pattern: '^\s*\S+(\s+\S+){4}\s*$'}
                    duration: {description: 'How long a recurring window lasts, such as 30m or 8h.', type: string, pattern: '^([0-9]+([.][0-9]+)?(h|m|s))+$'}
                    from: {description: 'The first date or time, such as 2030-12-24 or 2030-12-24T18:00.', type: string, pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}([T
                        ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]+)?)? ?(Z|[+-][0-9]{2}(:?[0-9]{2})?)?)?$'}
                    to: {description: 'The end. A date without a time includes that day. Default: no end.', type: string,
                      pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]+)?)? ?(Z|[+-][0-9]{2}(:?[0-9]{2})?)?)?$'}
                    timeZone: {description: 'The IANA time zone of schedule, and of from and to without an offset. Default:
                        UTC.', type: string}
                    description: {description: 'The reason for the window, which a waiting rollout shows.', type: string}
                  x-kubernetes-preserve-unknown-fields: true
                  oneOf:
                  - required: [schedule, duration]
                    not:
                      anyOf:
                      - required: [from]
                      - required: [to]
                  - not:
                      anyOf:
                      - required: [schedule]
                      - required: [duration]
              namespaceSelector:
                description: 'The namespaces that the calendar applies to. Default: all.'
                type: object
                properties:
                  matchLabels:
                    description: Labels that the namespace must have.
                    type: object
                    additionalProperties: {type: string}
                  matchExpressions:
                    description: Conditions that the namespace's labels must meet.
                    type: array
                    items:
                      required: [key, operator]
                      type: object
                      properties:
                        key: {description: The key of a label., type: string}
                        operator:
                          description: How the label is compared.
                          enum: [In, NotIn, Exists, DoesNotExist]
                          type: string
                        values:
                          description: The values for In and NotIn.
                          type: array
                          items: {type: string}
                      x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-preserve-unknown-fields: true
            x-kubernetes-preserve-unknown-fields: true
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
