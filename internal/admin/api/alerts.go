package api

import (
	"cmp"
	"net/http"
	"time"

	"weir/internal/monitor/alerts"
)

// The endpoints about alerts and silences.
var (
	GetAlerts = endpoint[None, alerts.View](Spec{
		Pattern: "GET /api/v1/alerts",
		Role:    Viewer,
		Summary: "Show the fleet's alerts, silences and receivers",
	})

	TestAlert = endpoint[ReceiverQuery, []alerts.TestResult](Spec{
		Pattern: "POST /api/v1/alerts/test",
		Role:    Admin,
		Summary: "Send a test notification to alert receivers",
	})

	ListSilences = endpoint[None, []alerts.Silence](Spec{
		Pattern: "GET /api/v1/silences",
		Role:    Viewer,
		Summary: "List the silences",
	})

	CreateSilence = endpoint[NewSilence, alerts.Silence](Spec{
		Pattern:  "POST /api/v1/silences",
		Role:     Admin,
		Summary:  "Temporarily silence matching alerts",
		Audit:    "silence",
		Stores:   true,
		Statuses: []int{http.StatusCreated},
	})

	DeleteSilence = endpoint[IDPath, Deleted](Spec{
		Pattern: "DELETE /api/v1/silences/{id}",
		Role:    Admin,
		Summary: "Delete a silence",
		Audit:   "unsilence",
		Stores:  true,
	})
)

// ReceiverQuery names an alert receiver.
type ReceiverQuery struct {
	Receiver string `query:"receiver" doc:"The name of the receiver to test. Defaults to all receivers."`
}

// NewSilence asks for a silence.
type NewSilence struct {
	Body    alerts.SilenceRequest `body:"json"`
	Silence alerts.Silence        // the server makes it from Body
}

func (n *NewSilence) validate(c *Call) (err error) {
	if n.Silence, err = n.Body.Silence(time.Now()); err != nil {
		return BadRequest(err.Error())
	}
	if err := c.Write.setNote(cmp.Or(n.Body.Note, c.Write.Note)); err != nil {
		return err
	}
	n.Silence.Who = c.Write.Who
	n.Silence.Note = c.Write.Note
	c.Audit("name", n.Silence.ID)
	return nil
}

// IDPath names a silence or an anomaly.
type IDPath struct {
	ID string `path:"id" doc:"The resource's ID, as returned by the corresponding list operation."`
}

func (p *IDPath) validate(c *Call) error {
	c.Audit("name", p.ID)
	return nil
}

// Deleted is the response to the end of a silence.
type Deleted struct {
	Deleted string `json:"deleted" doc:"The ID of the deleted silence."`
}
