package config

// parseFile parses the file at path, without overrides.
func parseFile(path string, env func(string) (string, bool)) (*Config, error) {
	data, problem := readBounded(path, maxFile)
	if problem != "" {
		return nil, Faults{{File: path, Line: 1, Col: 1, Message: problem}}
	}
	return Parse(path, data, env)
}
