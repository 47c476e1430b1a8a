-- Runs the commands that the script in lua/ needs for the kinds of policy in ARGV[1], and returns the server's time in microseconds.
-- KEYS are scratch keys, one for each data type, because a refused command may leave its key behind.
-- The first write must be one that needs memory: once a script has written, Redis lets it exceed maxmemory.

local kinds, text, hash, set = ARGV[1], KEYS[1], KEYS[2], KEYS[3]
local t = redis.call('TIME')
if kinds:find('[tws]') then
  redis.call('SET', text, 1, 'PX', 1000)
  redis.call('GET', text)
end
if kinds:find('s') then
  redis.call('HSET', hash, 'n', 1)
  redis.call('PEXPIRE', hash, 1000)
  redis.call('HINCRBY', hash, 'n', 1)
  redis.call('HMGET', hash, 'n')
  redis.call('HDEL', hash, 'n')
end
if kinds:find('c') then
  redis.call('ZADD', set, 1, 'n')
  redis.call('PEXPIRE', set, 1000)
  redis.call('ZSCORE', set, 'n')
  redis.call('ZRANGEBYSCORE', set, 0, 1)
  redis.call('ZREM', set, 'n')
end
if kinds:find('[sc]') then
  redis.call('DEL', text)
else
  redis.pcall('DEL', text) -- the other kinds work without DEL
end
return t[1] * 1000000 + t[2]
