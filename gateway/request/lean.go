package request

// Lean returns a copy of the complete rules for requests that have been admitted and charged. It omits what refers to routes,
// plans, policies and the configuration's text, so a long stream doesn't keep those in memory. Its Secrets and FindQuote are nil.
func (s *Rules) Lean() *Rules {
	lean := *s
	lean.Secrets = nil
	lean.FindQuote = nil
	lean.routes = nil
	lean.modelRoutes = nil
	lean.plans = nil
	lean.matchReaders = nil
	lean.rewrites = nil
	lean.limits = nil
	return &lean
}
