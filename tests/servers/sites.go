package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"weir/internal/base/need"
)

const rackApplication = `run ->(env) { sleep env["HTTP_X_WORK"].to_f; [200, {}, ["ok"]] }`

// StartPuma returns the address of a Puma with that many threads, and otherwise its defaults.
// Its application sleeps for the seconds in a request's X-Work header.
func StartPuma(t testing.TB, threads int) string {
	p := newProcess(t)
	p.write("config.ru", rackApplication)
	p.args = []string{"puma", "--environment", "production", "--bind", "tcp://" + p.Addr, "--threads", fmt.Sprint(threads)}
	p.launch()
	p.await(p.listens)
	return p.Addr
}

const fpmConfig = `
[global]
error_log = /dev/null
[www]
listen = %s
pm = static
pm.max_children = %d
`

const fpmFrontConfig = `
daemon off;
master_process off;
pid nginx.pid;
events { worker_connections 8192; }
http {
  access_log off;
  client_body_temp_path .; fastcgi_temp_path .; proxy_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
  server {
    listen %s;
    location /static/ { alias %[3]s/; }
    location / {
      fastcgi_pass %[2]s;
      fastcgi_param REQUEST_METHOD $request_method;
      fastcgi_param SCRIPT_FILENAME %[3]s/index.php;
    }
  }
}
`

// StartPHPSite returns the address of an nginx that serves /static/app.css itself. All other requests go to PHP-FPM with that
// many children, which sleep for the seconds in a request's X-Work header.
func StartPHPSite(t testing.TB, children int) string {
	program := "php-fpm"
	if versions, _ := filepath.Glob("/usr/sbin/php-fpm*"); len(versions) > 0 { // Debian adds the version to the name.
		program = versions[0]
	}
	fpm := newProcess(t)
	fpm.write("fpm.conf", fmt.Sprintf(fpmConfig, fpm.Addr, children))
	fpm.write("index.php", `<?php usleep((int) (1e6 * $_SERVER["HTTP_X_WORK"])); echo "ok";`)
	fpm.write("app.css", "body {}")
	fpm.args = []string{need.Program(t, program), "--nodaemonize", "--allow-to-run-as-root", "--fpm-config", "fpm.conf"}
	fpm.launch()
	fpm.await(fpm.listens)

	front := newProcess(t)
	front.write("nginx.conf", fmt.Sprintf(fpmFrontConfig, front.Addr, fpm.Addr, fpm.dir))
	front.args = []string{"nginx", "-p", front.dir, "-c", "nginx.conf", "-e", "stderr"}
	front.launch()
	t.Cleanup(front.Kill)
	front.await(front.listens)
	return front.Addr
}

// write creates a file in the server's directory.
func (p *process) write(name, content string) {
	must(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600))
}
