package config

// Influx pushes metrics in InfluxDB's line protocol.
type Influx struct {
	URL        string           `yaml:"url" doc:"the server's write URL, such as http://db:8086/write?db=weir or https://db/api/v2/write?org=acme&bucket=weir; default: none"`
	Token      Secret           `yaml:"token" doc:"API token of InfluxDB 2 or 3: ${VAR} or file:/path"`
	Username   string           `yaml:"username" doc:"for basic authentication, instead of token"`
	Password   Secret           `yaml:"password" doc:"the user's password: ${VAR} or file:/path"`
	CA         string           `yaml:"ca" doc:"PEM file to verify the server's certificate with; default: those of the system"`
	Cert       string           `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate"`
	Key        string           `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName string           `yaml:"server_name" sparse:"hash" doc:"the name to send and to verify in the server's certificate; default: the host that is dialed"`
	Headers    []OutboundHeader `yaml:"headers" sparse:"hash" doc:"sent with every request; at most 32"`
	Interval   Duration         `yaml:"interval" default:"10s" min:"100ms" doc:"time between readings"`
	Buffer     Size             `yaml:"buffer" default:"16MiB" min:"1KiB" doc:"memory for compressed readings while the server is down; when it is full, the oldest are dropped"`
	Metrics    []string         `yaml:"metrics" doc:"names of the metrics to write, where * matches any text; default: all of weir's own"`
	Exclude    []string         `yaml:"exclude" doc:"names to leave out, in the same form"`
	Tags       []InfluxTag      `yaml:"tags" doc:"added to every line, beside gateway and zone"`
}

// InfluxTag is a tag on every line.
type InfluxTag struct {
	Name  string `yaml:"name" required:"true" doc:"the tag's key"`
	Value string `yaml:"value" required:"true" doc:"any text"`
}
