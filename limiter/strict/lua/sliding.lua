-- Sliding windows: a hash of the counters of sub-windows, with n the newest, t the total and v the numbers of the window.

local function defineSliding()
  -- part is the number of the sub-window that t is in, floor(t * p / q), p <= q, q < 2^51. The default for t is now.
  local function part(p, q, t)
    t = t or now
    local r = math.fmod(t, q)
    local whole = (t - r) / q * p
    if r * p <= TOP then return whole + (r * p - math.fmod(r * p, q)) / q end
    local k, left = 0, 0
    for i = 9, 0, -1 do -- p < 2^10, bit by bit
      k, left = 2 * k, 2 * left
      if math.floor(p / 2 ^ i) % 2 == 1 then left = left + r end
      while left >= q do k, left = k + 1, left - q end
    end
    return whole + k
  end

  -- The chains of a call mostly need the same few field names and counts.
  local texts = {}
  local function sharedText(n)
    local t = texts[n]
    if t then return t end
    texts[n] = text(n)
    return texts[n]
  end

  -- cells are the counters from sub-window a to b, and their names.
  local function cells(key, a, b, size)
    local names, position = {}, math.fmod(a, size)
    for i = 1, b - a + 1 do
      names[i] = sharedText(position)
      position = (position + 1) % size
    end
    local counts = call('HMGET', key, unpack(names))
    for i = 1, #names do counts[i] = counts[i] and tonumber(counts[i]) or 0 end
    return counts, names
  end

  -- shape returns a step that can load a count. Its k is the current sub-window, and cell the field of that.
  local function shape(p, q, parts)
    local s = {
      kind = sliding, n = 0, flags = 0, key = false, lengths = false, owner = false, bucket = false,
      p = p + 0, q = q + 0, parts = parts + 0, tag = p .. ' ' .. q .. ' ' .. parts,
    }
    s.k = part(s.p, s.q)
    s.kText = text(s.k)
    s.cell = text(math.fmod(s.k, s.parts + 1))
    return s
  end

  local function parse(at)
    local s = shape(ARGV[at + 1], ARGV[at + 2], ARGV[at + 3])
    s.limit = ARGV[at] + 0
    s.life = ARGV[at + 4]
    if mode ~= 'give' then return s, at + 5 end
    s.at = ARGV[at + 5] + 0
    return s, at + 6
  end

  -- resample moves the cells from first to last, which are q/p microseconds wide, to the sub-windows of s that hold their middles.
  -- Unlike their ends, the middles don't drift if a count is converted again and again. A much wider cell goes by its
  -- end instead, so that recent usage can't vanish.
  local function resample(b, s, first, last, p, q, parts)
    local width = q / p * s.p / s.q -- in sub-windows of s
    b.moved, b.used = {}, 0
    for i, n in ipairs((cells(b.key, first, last, parts + 1))) do
      local k = math.min(b.k, math.floor((first + i) * width - math.min(width / 2, 1)))
      if n > 0 and k >= b.k - b.parts then
        b.moved[k] = (b.moved[k] or 0) + n
        b.used = math.min(b.used + n, TOP)
      end
    end
    b.used0 = b.used
  end

  -- A bucket's current is the counter of the step's own cell, and gone lists the fields that have expired.
  local function load(key, s)
    local b = {key = key, parts = s.parts, k = s.k, newest = s.k, used = 0, used0 = 0, added = 0, current = 0, tag = false}
    local v = call('HMGET', key, 'n', 't', 'v', 'b', s.cell)
    local newest, total = v[1] == s.kText and s.k or tonumber(v[1]), tonumber(v[2])
    if not newest or not total then return b end
    local stored = s
    if v[3] ~= s.tag then
      local p, q, parts = match(v[3] or '', '^(%d+) (%d+) (%d+)$')
      if not p then return b end
      stored = shape(p, q, parts)
    end
    local k, parts = stored.k, stored.parts
    if k - newest > parts then
      total = 0
    elseif k > newest then -- The cells of the new sub-windows still hold those that have expired.
      local counts, names = cells(key, newest + 1, k, parts + 1)
      for i = 1, #counts do
        if counts[i] ~= 0 then
          total = total - counts[i]
          b.gone = b.gone or {}
          b.gone[#b.gone + 1] = names[i]
        end
      end
    end
    b.anew, b.based = total <= 0, v[4]
    if b.anew then return b end
    b.tag = v[3]
    b.used, b.used0 = total, total
    if newest > k + 1 then -- The clock was set back, so all of it counts as spent now.
      b.anew = true
      b.moved = {[b.k] = total}
    elseif stored ~= s then
      b.anew, b.converted = true, true
      resample(b, s, math.max(k, newest) - parts, newest, stored.p, stored.q, parts)
    else
      b.newest = newest
      if newest > k then b.k = newest end
      if newest == k then b.current = tonumber(v[5]) or 0 end
    end
    return b
  end

  local function fits(b, s, first) return s.n <= s.limit - (first and b.used0 or b.used) end

  local function spend(b, s)
    b.used = s.n < TOP - b.used and b.used + s.n or TOP
    b.added = s.n < TOP - b.added and b.added + s.n or TOP
  end

  local function give(b, s)
    if b.anew or s.at > b.newest or s.at < b.k - b.parts then return end
    local counts, names = cells(b.key, s.at, s.at, b.parts + 1)
    local n = math.min(s.n, counts[1])
    b.used, b.less, b.cell = b.used - n, n, names[1]
  end

  local function save(key, b, s, former)
    if b.anew or b.used <= 0 then call('DEL', key) end
    if b.used <= 0 then return end
    if b.gone and not b.anew then call('HDEL', key, unpack(b.gone)) end
    local changesOnlyCurrent = key == b.key and b.k == s.k and not (b.moved or b.less)
    if changesOnlyCurrent and b.added > 0 then
      local units, total = sharedText(b.current + b.added), sharedText(b.used)
      -- The sub-window's first charge has set the other fields, and an expiry that covers this one too. An heir sets no expiry.
      if b.current > 0 and not b.based then return call('HSET', key, s.cell, units, 't', total) end
      call('HSET', key, s.cell, units, 'n', s.kText, 't', total, 'v', s.tag)
    else
      for k, n in pairs(b.moved or {}) do call('HINCRBY', key, text(math.fmod(k, b.parts + 1)), text(n)) end
      if b.added > 0 then call('HINCRBY', key, text(math.fmod(b.k, b.parts + 1)), text(b.added)) end
      if b.less then call('HINCRBY', key, b.cell, text(-b.less)) end
      call('HSET', key, 'n', text(b.k), 't', text(b.used), 'v', s.tag)
    end
    if not former then call('PEXPIRE', key, s.life) end -- A former key must end some day.
  end

  -- latest is the newest sub-window in which anything counts.
  local function latest(b)
    local low = b.k - b.parts
    if b.moved then
      for k = b.k, low, -1 do
        if b.moved[k] then return k end
      end
      return b.k
    end
    for k = b.newest, low, -16 do
      local counts = cells(b.key, math.max(k - 15, low), k, b.parts + 1)
      for i = #counts, 1, -1 do
        if counts[i] > 0 then return k - #counts + i end
      end
    end
    return b.k
  end

  -- room is the sub-window with which need units are back.
  local function room(b, need)
    local sum = 0
    if b.moved then
      for k = b.k - b.parts, b.k do
        sum = sum + (b.moved[k] or 0)
        if sum >= need then return k end
      end
      return b.k
    end
    for k = b.k - b.parts, b.newest - 1, 64 do
      local counts = cells(b.key, k, math.min(k + 63, b.newest - 1), b.parts + 1)
      for i = 1, #counts do
        sum = sum + counts[i]
        if sum >= need then return k + i - 1 end
      end
    end
    return need > b.used0 and b.k or b.newest
  end

  local function raw(b, s, ok, first)
    local used, last, back = first and b.used0 or b.used, 0, 0
    if used > 0 and (not ok or s.n == 0 or first) then
      last = (b.added > 0 and not first) and b.k or latest(b)
    end
    if not ok and s.n <= s.limit then back = room(b, used + s.n - s.limit) end
    return b.k, used, last, back, 0
  end

  sliding = {parse = parse, load = load, fits = fits, spend = spend, give = give, save = save, raw = raw, shape = shape, cells = cells, part = part}
  return sliding
end
