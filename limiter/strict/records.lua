-- Writes records, and returns those that have changed since a cursor. See Store.Exchange.
--
--   KEYS  a hash from id to 'version written body', a sorted set of ids by their last change, and one by their expiry
--   ARGV  the cursor, the most records to return, and then for each record: id, version, microseconds to keep it, body
--   gives now, and then for each record its place among the changes and its value in the hash
--
-- Times are the server's, in microseconds. A change's place is its time, or just after the change before it.

local records, changes, expiries = KEYS[1], KEYS[2], KEYS[3]
local cursor, most = ARGV[1], ARGV[2]
local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local function text(n) return string.format('%.0f', n) end

if #ARGV > 2 then
  local own = redis.call('HMGET', records, '#place', '#ends')
  local place, ends = math.max(now, tonumber(own[1] or 0)), tonumber(own[2] or 0)
  for i = 3, #ARGV, 4 do
    local id, version, expiry = ARGV[i], ARGV[i + 1], now + ARGV[i + 2]
    local old = redis.call('HMGET', records, id)[1]
    if not old or tonumber(string.match(old, '^%d+')) < tonumber(version) then
      place = place + 1
      ends = math.max(ends, expiry)
      redis.call('HSET', records, id, version .. ' ' .. text(now) .. ' ' .. ARGV[i + 3], '#place', text(place), '#ends', text(ends))
      redis.call('ZADD', changes, text(place), id)
      redis.call('ZADD', expiries, text(expiry), id)
    end
  end
  for _, key in ipairs(KEYS) do
    redis.call('PEXPIRE', key, text(math.max(ends - now, 0) / 1000 + 1000))
  end
end

local expired = redis.call('ZRANGEBYSCORE', expiries, 0, text(now), 'LIMIT', 0, most)
if #expired > 0 then
  redis.call('HDEL', records, unpack(expired))
  redis.call('ZREM', changes, unpack(expired))
  redis.call('ZREM', expiries, unpack(expired))
end

local reply = {text(now)}
local changed = redis.call('ZRANGEBYSCORE', changes, '(' .. cursor, '+inf', 'WITHSCORES', 'LIMIT', 0, most)
for i = 1, #changed, 2 do
  reply[#reply + 1] = text(tonumber(changed[i + 1]))
  reply[#reply + 1] = redis.call('HMGET', records, changed[i])[1] or ''
end
return reply
