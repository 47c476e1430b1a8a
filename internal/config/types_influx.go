package config

// Influx pushes metrics in InfluxDB's line protocol.
type Influx struct {
	URL        string           `yaml:"url" doc:"the server's write URL, such as http://db:8086/write?db=weir or https://db/api/v2/write?org=acme&bucket=weir; default: none"`
	Token      Secret           `yaml:"token" doc:"API token for InfluxDB 2 or 3: ${VAR} or file:/path"`
	Username   string           `yaml:"username" doc:"username for basic authentication; an alternative to 'token'"`
	Password   Secret           `yaml:"password" doc:"the user's password: ${VAR} or file:/path"`
	CA         string           `yaml:"ca" doc:"CA certificates (PEM file) used to verify the server's certificate; default: the system roots"`
	Cert       string           `yaml:"cert" sparse:"hash" doc:"client certificate (PEM file); requires the 'key' setting"`
	Key        string           `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string           `yaml:"server_name" sparse:"hash" doc:"server name to send (SNI) and verify in the server's certificate; default: the host being dialed"`
	Headers    []OutboundHeader `yaml:"headers" sparse:"hash" doc:"headers sent with every request; at most 32"`
	Interval   Duration         `yaml:"interval" default:"10s" min:"100ms" doc:"time between metric samples"`
	Buffer     Size             `yaml:"buffer" default:"16MiB" min:"1KiB" doc:"memory for compressed samples while the server is down; when this space is full, the oldest entries are dropped"`
	Metrics    []string         `yaml:"metrics" doc:"names of the metrics to write, where * matches any text; default: all weir metrics"`
	Exclude    []string         `yaml:"exclude" doc:"names of the metrics to exclude, where * matches any text"`
	Tags       []InfluxTag      `yaml:"tags" doc:"tags added to every line, in addition to the 'gateway' and 'zone' tags"`
}

// InfluxTag is a tag on every line.
type InfluxTag struct {
	Name  string `yaml:"name" required:"true" doc:"the tag's key"`
	Value string `yaml:"value" required:"true" doc:"the tag's value"`
}
