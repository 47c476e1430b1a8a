package cost

import (
	"errors"
	"net/http"

	"weir/internal/match/expr"
)

// Ending says who has ended a response early. A customer never pays more than the response cost, and can't pay less by leaving.
type Ending uint8

const (
	// ClientLeft keeps the estimate, unless the response shows more. A model API's tokens are guessed from what has passed.
	ClientLeft Ending = iota

	// BrokenOff charges what the response has reported so far, or nothing. The server or the gateway is to blame.
	BrokenOff

	// AccessEnded is BrokenOff, but it guesses tokens like ClientLeft, because a client can choose when its credential expires.
	AccessEnded
)

// tokensReader names the reader of a model API's usage. No expression is empty.
const tokensReader = ""

var errNoUsage = errors.New("the response reports no usage")

// ExpectTokens prepares for Tokens. Call it after Begin.
func (r *Response) ExpectTokens() {
	if r.ModelCall != nil && !r.ModelCall.Free {
		r.pick(tokensReader, r.ModelCall.Paths())
	}
}

// Tokens implements expr.TokenCounter. If a complete and successful response reports no usage, it guesses by the text, or fails.
func (r *Response) Tokens() (expr.Tokens, error) {
	if r.ModelCall == nil {
		return expr.Tokens{}, expr.ErrNoTokens
	}
	picked, err := r.picked(tokensReader)
	report := r.ModelCall.Read(picked)
	isAnswered := r.fields != nil && !r.IsOwn()
	isComplete := isAnswered && r.whole
	switch {
	case isAnswered && r.status >= http.StatusMultipleChoices:
		return report.Tokens, nil
	case report.Blocked, !isComplete && r.Ending != BrokenOff:
		return report.Guess(r.Estimate), nil
	case !isComplete, report.HasUsage, report.Failed, r.isEmptyStream(err):
		return report.Tokens, nil
	case r.ModelCall.MayLackUsage && err == nil && (picked.IsStream || r.Estimate.Output == 0):
		return report.Guess(r.Estimate), nil
	case report.HasText:
		r.guessed = true
		return report.Guess(r.Estimate), nil
	case err == nil:
		err = errNoUsage
	}
	r.jsonErr = err
	return expr.Tokens{}, err
}

// Unreported returns an error if Tokens had to guess at a complete response. That is a fault of the server.
func (r *Response) Unreported() error {
	if r.guessed {
		return bodyError{errNoUsage}
	}
	return nil
}
