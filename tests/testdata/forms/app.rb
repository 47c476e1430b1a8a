# frozen_string_literal: true

# Answers with every value that Rack finds for email at /flat, or else for user[email], as a JSON array.
require "json"
require "rack"
require "webrick"

# @param request [Rack::Request]
# @return [Array<String>]
def fields(request)
  path = request.path == "/flat" ? %w[email] : %w[user email]
  [request.POST, request.GET].map { |params| params.dig(*path) }.flatten.grep(String).map(&:scrub)
rescue StandardError
  []
end

app = ->(env) { [200, {}, [JSON.generate(fields(Rack::Request.new(env)))]] }
Rack::Handler::WEBrick.run(app, Host: "127.0.0.1", Port: ARGV[0], AccessLog: [], Logger: WEBrick::Log.new(File::NULL))
