-- Fixed windows and quotas: start, end, and what was spent in between.

local function defineWindow()
  local ENDLESS = 7258118400000000 -- the end of a period that never renews: escrow.Endless in microseconds

  -- period returns what the buckets of one period share: its bounds, the start of their values, and their time to live.
  local function period(start, stop)
    return {start = start, stop = stop, prefix = text(start) .. ' ' .. text(stop) .. ' ', ttl = stop ~= ENDLESS and ttl(stop - now)}
  end

  -- A quota's step has no period if now is in neither of the two that were passed.
  local function parse(at)
    local s = {
      kind = window, n = 0, flags = 0, key = false, lengths = false, owner = false, bucket = false,
      limit = ARGV[at] + 0, per = ARGV[at + 1] + 0, period = false,
    }
    if s.per > 0 then
      local start = now - math.fmod(now, s.per)
      s.period = period(start, start + s.per)
      s.p, s.q = 1, s.per
      s.parts = 0
      s.tag = '1 ' .. ARGV[at + 1] .. ' 0'
    else
      local from, mid, till = ARGV[at + 2] + 0, ARGV[at + 3] + 0, ARGV[at + 4] + 0
      if from <= now and now < till then s.period = now < mid and period(from, mid) or period(mid, till) end
    end
    if mode ~= 'give' then return s, at + 5 end
    s.at = ARGV[at + 5] + 0
    return s, at + 6
  end

  local function load(key, s)
    local current = s.period
    local b = {period = current, used = 0, used0 = 0, was = false, tag = false}
    local prefix, used = match(call('GET', key) or '', '^(%d+ %d+ )(%d+)$')
    if not prefix then return b end
    local start, tag = current.start, s.tag
    if prefix ~= current.prefix then
      local from, till = match(prefix, '(%d+) (%d+)')
      if till + 0 <= now then return b end
      start = from + 0
      b.converted = s.per > 0
      if b.converted and till - start > 0 then tag = '1 ' .. text(till - start) .. ' 0' end
    end
    b.was, b.tag = start, tag
    b.used = used + 0
    b.used0 = b.used
    return b
  end

  local function fits(b, s, first) return s.n <= s.limit - (first and b.used0 or b.used) end
  local function spend(b, s) b.used = s.n < TOP - b.used and b.used + s.n or TOP end

  local function give(b, s)
    if b.was == s.at and b.period.start == s.at then b.used = math.max(0, b.used - s.n) end
  end

  local function save(key, b)
    local value = b.period.prefix .. text(b.used)
    if not b.period.ttl then return call('SET', key, value) end
    call('SET', key, value, 'PX', b.period.ttl)
  end

  local function raw(b, _, _, first) return b.period.start, b.period.stop, first and b.used0 or b.used, 0, 0 end

  window = {parse = parse, load = load, fits = fits, spend = spend, give = give, save = save, raw = raw, period = period}
  return window
end
