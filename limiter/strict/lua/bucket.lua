-- Token and leaky buckets. Times are pairs of whole microseconds and a fraction in ticks of 1/num.

local function defineBucket()
  local nowText = text(now)

  local function parse(at)
    local s = {
      kind = gcra, n = 0, flags = 0, key = false, lengths = false, owner = false, bucket = false,
      num = ARGV[at] + 0, full = ARGV[at + 1] + 0, fullf = ARGV[at + 2] + 0, cost = ARGV[at + 3] + 0, costf = ARGV[at + 4] + 0,
      wait = ARGV[at + 5] + 0, smooth = ARGV[at + 6] == '1', tag = ARGV[at + 7],
    }
    if mode ~= 'give' then return s, at + 8 end
    for i, name in ipairs({'m', 'mf', 'first', 'firstf', 'g', 'gf', 'born', 'rest'}) do s[name] = ARGV[at + 7 + i] + 0 end
    return s, at + 16
  end

  -- convert makes what is owed at another rate as many units of this one, rounded up. A debt that a slower bucket can't hold
  -- refills at its old rate until it fits; a refusal stores nothing, so that goes on. A faster rate is stored even by a refusal.
  local function convert(b, from, to, full)
    b.g, b.gf, b.born = 0, 0, now
    if b.tat < now or (b.tat == now and b.f == 0) then return end
    local op, on = match(from, '^(%d+)/(%d+)$')
    local np, nn = match(to, '^(%d+)/(%d+)$')
    local owed = b.tat - now
    if b.f > 0 then owed = owed + 1 end
    local was = owed
    owed = math.ceil(owed * on / op * np / nn * (1 + 2 ^ -40))
    b.converted = owed < was
    if owed > was and owed > full + 1 then owed = math.min(owed, math.ceil(full + 1 + was * (1 - full / owed))) end
    b.tat, b.f = now + math.min(owed, LONGEST), 0
  end

  -- load decodes a key's value, or state if that is given. A bucket's refunds is the stored text of g, gf and born, or false
  -- once they have changed.
  local function load(key, s, state)
    local value = state or call('GET', key)
    local b = {tat = now, f = 0, tat0 = now, f0 = 0, g = 0, gf = 0, born = now, refunds = false, tag = false}
    if not value then return b end
    local tat, f, last, refunds, g, gf, born, tag = match(value, '^(%d+) (%d+) (%d+) ((%d+) (%d+) (%d+)) (%d+/%d+)$')
    if not tat then return b end
    b.tat, b.born = tat + 0, born + 0
    if f ~= '0' then b.f = f + 0 end
    if g ~= '0' or gf ~= '0' then b.g, b.gf = g + 0, gf + 0 end
    b.refunds, b.tag = refunds, tag
    b.written = last + 0
    if b.written > now then -- The clock was set back.
      b.tat = b.tat - (b.written - now)
      b.born, b.written = now, now
      b.refunds = false
    end
    if tag ~= s.tag then
      convert(b, tag, s.tag, s.full)
      b.refunds = false
    end
    if b.tat < now then b.tat, b.f = now, 0 end
    b.tat0, b.f0 = b.tat, b.f
    return b
  end

  -- encode returns a bucket's value and its time to live. Most buckets were full, so the chains of a call often share their times.
  local lastTat, lastF, times, life
  local function encode(b, s)
    if b.tat ~= lastTat or b.f ~= lastF then
      lastTat, lastF = b.tat, b.f
      times = text(b.tat) .. ' ' .. text(b.f) .. ' ' .. nowText .. ' '
      life = ttl(b.tat > now and b.tat - now or 0)
    end
    local refunds = b.refunds or text(b.g) .. ' ' .. text(b.gf) .. ' ' .. (b.born == now and nowText or text(b.born))
    return times .. refunds .. ' ' .. s.tag, life
  end

  local function fits(b, s, first)
    local tat, f = first and b.tat0 or b.tat, first and b.f0 or b.f
    local n, nf = tat + s.cost, f + s.costf
    if nf >= s.num then n, nf = n + 1, nf - s.num end
    local early = n - s.full - now -- time until the bucket holds the units
    if not s.smooth then
      early = early - s.wait
    elseif tat - now > s.wait or (tat - now == s.wait and f > 0) then
      return false
    end
    return early < 0 or (early == 0 and nf <= s.fullf)
  end

  local function spend(b, s)
    local n, nf = b.tat + s.cost, b.f + s.costf
    if nf >= s.num then n, nf = n + 1, nf - s.num end
    if n < now + LONGEST then
      b.tat, b.f = n, nf
    elseif b.tat < now + LONGEST then
      b.tat, b.f = now + LONGEST, 0
    end
  end

  local function save(key, b, s)
    local value, milliseconds = encode(b, s)
    call('SET', key, value, 'PX', milliseconds)
  end

  local function raw(b, _, _, first) return first and b.tat0 or b.tat, first and b.f0 or b.f, b.g, b.gf, b.born end

  gcra = {parse = parse, load = load, encode = encode, fits = fits, spend = spend, save = save, raw = raw}
  if mode ~= 'give' then return gcra end

  local function later(a, af, b, bf) return a > b or a == b and af > bf end
  local function norm(a, f, n)
    if f >= n then return a + 1, f - n elseif f < 0 then return a - 1, f + n end
    return a, f
  end
  local function add(a, af, b, bf, n) return norm(a + b, af + bf, n) end
  local function sub(a, af, b, bf, n) return norm(a - b, af - bf, n) end

  -- give is gcra.give of package limiter: what was given back in all is g, a time.
  function gcra.give(b, s)
    if b.born ~= s.born or not later(b.tat, b.f, now, 0) then return end
    local e, ef, back, backf, d, df = s.m, s.mf, s.cost, s.costf, 0, 0
    if later(b.g, b.gf, s.g, s.gf) then
      d, df = sub(b.g, b.gf, s.g, s.gf, s.num)
      e, ef = sub(e, ef, d, df, s.num)
      if later(s.first, s.firstf, e, ef) then e, ef = s.first, s.firstf end
    end
    if not later(e, ef, now, 0) or later(e, ef, b.tat, b.f) then return end
    local function most(r, rf) if later(back, backf, r, rf) then back, backf = r, rf end end
    most(sub(e, ef, now, 0, s.num))
    local h, hf = add(b.tat, b.f, d, df, s.num)
    local waiting = s.wait > 0 and not s.smooth and later(h, hf, now + s.full, s.fullf)
    local last = e == b.tat and ef == b.f -- nobody is behind
    if not last then
      if s.smooth then return end
      if waiting then
        local u, uf = sub(h, hf, e, ef, s.num)
        if later(u, uf, s.full, s.fullf) then return end
        most(sub(s.full, s.fullf, u, uf, s.num))
      end
    end
    b.tat, b.f = sub(b.tat, b.f, back, backf, s.num)
    b.refunds = false
    if not last or waiting and s.rest ~= 0 then b.g, b.gf = add(b.g, b.gf, back, backf, s.num) end
  end

  return gcra
end
