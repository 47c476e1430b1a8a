routes: [{name: page, match: {path: /page}, respond: {file: page.html}}, {name: rest, pool: app}]
