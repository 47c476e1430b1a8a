package servers

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/base/need"
)

// DjangoPassword is the password of each user of a Django.
const DjangoPassword = "correct horse battery"

// Django is a new project with Django's default settings, on its development server. Its login form is at /admin/login/.
type Django struct{ *process }

// StartDjango returns a project that has these users.
func StartDjango(t testing.TB, users ...string) *Django {
	d := &Django{newProcess(t)}
	python := need.Python(t, "django")
	d.run(python, "-m", "django", "startproject", "shop", ".")
	setup := "from django.core.management import call_command; call_command('migrate')\nfrom django.contrib.auth.models import User\n"
	for _, name := range users {
		setup += fmt.Sprintf("User.objects.create_superuser(%q, password=%q)\n", name, DjangoPassword)
	}
	d.run(python, "manage.py", "shell", "--command", setup)
	d.args = []string{python, "manage.py", "runserver", "--noreload", d.Addr}
	d.launch()
	d.await(d.listens)
	return d
}

// Logins ends the server, and returns how many login attempts it has answered with a status.
func (d *Django) Logins(status int) int {
	d.Kill()
	return strings.Count(d.output.String(), fmt.Sprintf(`"POST /admin/login/ HTTP/1.1" %d `, status))
}
