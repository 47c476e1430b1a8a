routes: [{name: admin, match: {path: /admin/*}, pool: app, auth: {require: [key]}}]
