# golangci-lint v2: `make lint-full` builds and runs it. `make lint` (gofmt, go vet, staticcheck) is what has to pass.
version: "2"

run:
  timeout: 5m

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errorlint
    - forbidigo
    - intrange
    - misspell
    - nilerr
    - nolintlint
    - unconvert
    - wastedassign
  settings:
    errorlint: {comparison: false} # io.EOF comes unwrapped from the readers that compare it
    errcheck:
      exclude-functions: [(io.Closer).Close, (net.Conn).Close, (*os.File).Close, (net.Listener).Close]
    forbidigo:
      forbid:
        - {pattern: '^time\.Sleep$', msg: "wait for an event or a timer, not for a while"}
  exclusions:
    rules:
      - {path: '_test\.go', linters: [errcheck]}
      - {path: '(^tests/|_test\.go)', linters: [forbidigo]} # inside a synctest bubble sleeping is free

formatters:
  enable: [gofmt]
