# golangci-lint v2. `make lint` runs it on the lines that are new since the last release.
# `make lint-all` runs staticcheck and all of go vet on all code. With staticcheck, CI would take over 25 minutes.
version: "2"

linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - intrange
    - misspell
    - nilerr
    - nolintlint
    - unconvert
    - unused
    - wastedassign
  settings:
    govet:
      disable-all: true
      enable: [appends, assign, atomic, bools, composites, copylocks, defers, errorsas, httpresponse, ifaceassert, lostcancel,
        nilfunc, printf, shift, sigchanyzer, slog, stdmethods, stringintconv, structtag, testinggoroutine, tests, timeformat,
        unmarshal, unreachable, unusedresult, waitgroup]
    errorlint: {comparison: false} # io.EOF comes unwrapped from the readers that compare it
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (net.Conn).Close
        - (*os.File).Close
        - (net.Listener).Close
        # These print to a terminal or into a hash.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    forbidigo:
      forbid:
        - {pattern: '^time\.Sleep$', msg: "wait for an event or a timer, not for a while"}
  exclusions:
    rules:
      - {path: '(_test\.go|^tests/(harness|fixtures)/)', linters: [errcheck]}
      - {path: '(^tests/|_test\.go)', linters: [forbidigo]} # inside a synctest bubble sleeping is free
      # These helpers return a response whose body they have read and closed.
      - {path: '(_test\.go|^tests/harness/)', linters: [bodyclose], source: '(?i)\b(fetch|tryFetch|get|tell|ask|call|api|bearer|first|send)\('}

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
