-- Seats: a sorted set of holders by when they expire, and '#', whose score is -(seats in use). A holder is id:seats.

local function defineSeats()
  seats = {}

  function seats.parse(at) return {kind = seats, limit = ARGV[at] + 0, lease = ARGV[at + 1] + 0, id = ARGV[at + 2]}, at + 3 end

  function seats.load(key)
    local b = {key = key, new = {}, inherited = 0}
    b.used = -(tonumber(call('ZSCORE', key, '#') or 0))
    b.old = call('ZRANGEBYSCORE', key, '(0', text(now))
    for i = 1, #b.old do b.used = b.used - (tonumber(match(b.old[i], ':(%d+)$')) or 0) end
    b.used = math.max(b.used, 0)
    b.used0 = b.used
    return b
  end

  function seats.fits(b, s, first) return s.n + b.inherited <= s.limit - (first and b.used0 or b.used) end
  function seats.spend(b, s)
    b.used = b.used + s.n
    b.new[s.id .. ':' .. text(s.n)] = math.min(now + s.lease, s.ends or TOP)
  end

  -- held reports whether a holder has its seats.
  local function held(b, who)
    local score = call('ZSCORE', b.key, who)
    return score and tonumber(score) > now
  end

  function seats.give(b, s)
    local who = s.id .. ':' .. text(s.n)
    if held(b, who) then b.used, b.old[#b.old + 1] = math.max(0, b.used - s.n), who end
  end

  function seats.save(key, b, s)
    for i = 1, #b.old, 1000 do call('ZREM', key, unpack(b.old, i, math.min(i + 999, #b.old))) end
    for who, expiry in pairs(b.new) do call('ZADD', key, text(expiry), who) end
    if b.used <= 0 then return call('DEL', key) end
    call('ZADD', key, text(-b.used), '#')
    call('PEXPIRE', key, ttl(s.lease))
  end

  function seats.raw(b, _, _, first) return (first and b.used0 or b.used) + b.inherited, 0, 0, 0, 0 end

  -- renew reads the lease, and then the id, the seats and the latest expiry of each holder.
  function seats.renew()
    local s = {lease = ARGV[3] + 0}
    local b = seats.load(KEYS[1])
    for at = 4, #ARGV, 3 do
      s.id = ARGV[at]
      s.n, s.ends = ARGV[at + 1] + 0, ARGV[at + 2] + 0
      if held(b, s.id .. ':' .. text(s.n)) then b.used = b.used - s.n end
      seats.spend(b, s)
    end
    seats.save(KEYS[1], b, s)
  end

  -- forget resets a quota to the estimates of its running requests, because their corrections are still to come. It reads how many
  -- of the last KEYS hold estimates. The others are deleted, and the first is the count.
  function seats.forget()
    local last, estimated = #KEYS - ARGV[3], 0
    for i = last + 1, #KEYS do estimated = estimated + seats.load(KEYS[i]).used end
    local start, stop, used = match(call('GET', KEYS[1]) or '', '^(%d+) (%d+) (%d+)$')
    call('DEL', unpack(KEYS, 1, last))
    if estimated > 0 and start and stop + 0 > now then
      defineWindow()
      window.save(KEYS[1], {period = window.period(start + 0, stop + 0), used = math.min(estimated, used + 0)})
    end
  end

  return seats
end
