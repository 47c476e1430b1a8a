-- Former ids. inherit takes a step's bucket, and returns it with what the former keys hold. Saving it also writes the keys in its
-- formers and bases.

local function defineInherit(of)
  if of == gcra then
    function gcra.inherit(b, s)
      local formers = {}
      for _, key in ipairs(s.formers) do
        local f = gcra.load(key, s)
        if f.tat > now or f.f > 0 then formers[#formers + 1] = key end
        if f.tat > b.tat or (f.tat == b.tat and f.f > b.f) then b = f end
      end
      b.formers = formers
      return b
    end
    return
  end

  if of == seats then
    function seats.inherit(b, s)
      for _, key in ipairs(s.formers) do b.inherited = b.inherited + seats.load(key).used end
      return b
    end
    return
  end

  -- For merging, a count is a table of units by sub-window: read makes it, and write stores it.
  if of == window then
    function window.read(b) return {[0] = b.used} end
    function window.write(key, units, b) window.save(key, {period = b.period, used = units[0] or 0}) end
  else
    function sliding.read(b)
      if b.moved then return b.moved end
      if b.anew or b.used == 0 then return {[b.k] = b.used} end
      local units, first = {}, b.k - b.parts
      for i, n in ipairs((sliding.cells(b.key, first, b.newest, b.parts + 1))) do
        if n > 0 then units[first + i - 1] = n end
      end
      return units
    end

    function sliding.write(key, units, b, s)
      local fields, newest, total = {}, b.k, 0
      for k in pairs(units) do newest = math.max(newest, k) end
      for k = newest - b.parts, newest do
        if (units[k] or 0) > 0 then
          fields[#fields + 1] = text(math.fmod(k, b.parts + 1))
          fields[#fields + 1] = text(units[k])
          total = math.min(total + units[k], TOP)
        end
      end
      call('DEL', key)
      if total == 0 then return end
      call('HSET', key, 'n', text(newest), 't', text(total), 'v', s.tag, 'b', 1, unpack(fields))
      call('PEXPIRE', key, s.life)
    end
  end

  local function exists(b) return b.used > 0 or b.was end

  -- merged is the common base, plus what each count has changed since its own. counts[1] is the policy's.
  local function merged(kind, counts, bases)
    local units, sum = {}, {}
    for i = 1, exists(bases[1]) and 1 or #bases do -- a policy without a base takes that of its former ids
      for k, n in pairs(kind.read(bases[i])) do units[k] = math.max(units[k] or 0, n) end
    end
    for i = 1, #counts do
      for k, n in pairs(kind.read(bases[i])) do units[k] = (units[k] or 0) - n end
      for k, n in pairs(kind.read(counts[i])) do
        units[k] = math.min((units[k] or 0) + n, TOP)
        sum[k] = math.min((sum[k] or 0) + n, TOP)
      end
    end
    for k, n in pairs(units) do
      if n < 0 then units[k] = sum[k] or 0 end -- an older gateway has reset the counts, and left their bases
    end
    return units
  end

  function of.inherit(b, s)
    local kind, counts, formers, baseKeys = s.kind, {b}, {}, {s.bases[1]}
    for i, key in ipairs(s.formers) do
      local f = kind.load(key, s)
      if exists(f) or (i == 1 and s.mirror) then
        counts[#counts + 1] = f
        formers[#formers + 1] = key
        baseKeys[#baseKeys + 1] = s.bases[i + 1]
      end
    end
    if #formers == 0 then return b end
    local bases, equal = {}, true
    local function same(c) return c.used == b.used and c.newest == b.newest and not c.anew end
    for i, key in ipairs(baseKeys) do
      bases[i] = kind.load(key, s)
      if kind == sliding and i > 1 and not counts[i].based then bases[i].used, bases[i].moved = 0, nil end -- the key has expired since, and is back
      equal = equal and same(counts[i]) and same(bases[i])
    end
    if not equal then
      local units = merged(kind, counts, bases)
      kind.write(s.key, units, b, s)
      for _, key in ipairs(formers) do kind.write(key, units, b, s) end
      for _, key in ipairs(baseKeys) do kind.write(key, units, b, s) end
      b = kind.load(s.key, s)
      if b.used == 0 and kind == sliding then return b end -- the keys are gone
    end
    b.formers, b.bases = formers, baseKeys
    return b
  end
end
