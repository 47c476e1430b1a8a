package credential

import "strings"

// connectionSchemes are the authentication schemes of Windows.
var connectionSchemes = [...]string{"NTLM", "Negotiate", "Nego2", "Kerberos"}

// SignsInConnection reports whether a server may apply an Authorization value to all later requests on its connection.
func SignsInConnection(authorization string) bool {
	for _, scheme := range connectionSchemes {
		if len(authorization) >= len(scheme) && strings.EqualFold(authorization[:len(scheme)], scheme) {
			return true
		}
	}
	return false
}
