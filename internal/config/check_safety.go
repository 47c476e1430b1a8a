package config

// checkSafety refuses a configuration that would run, but would admit, reveal or lose more than it seems to. It needs one
// without other faults. Each message says how to close the hole, and how to declare that it is meant.
func (k *checker) checkSafety() {
	k.checkProtections()
	k.checkClusterIsReachable()
	k.checkPayerPrivacy()
	k.checkRights()
	k.checkMirrorShares()
	k.checkQuotaZones()
	if !k.c.HasGeneratedRoutes {
		k.checkBypasses()
		k.checkCredits()     // A team's Policy can't set prepaid.
		k.checkModelLimits() // One team's route or limit must not invalidate the owner's dimension.
	}
}
