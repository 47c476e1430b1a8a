package route

// AppendLoose appends what [Loosen] returns to dst.
func AppendLoose(dst []byte, path string) []byte {
	if isLoose(path) {
		return append(dst, path...)
	}
	return appendBare(dst, path, true)
}
