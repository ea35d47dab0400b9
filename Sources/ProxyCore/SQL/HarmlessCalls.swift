// SPDX-License-Identifier: Apache-2.0

/// The words that may precede a parenthesis in a statement that runs on a reader: keywords, types, and the common
/// built-in functions that neither write nor lock, and do not depend on what the session did on the writer.
///
/// A missing name only sends a statement to the writer.
enum HarmlessCalls {
    private static let keywords = """
        all and any as between by case cube distinct else except exists from group having in intersect is join like
        limit not offset on or over partition rollup row select some then union using values when where
        """

    private static let ofBoth = """
        abs acos ascii asin atan atan2 avg bit_and bit_length bit_or bit_xor cast ceil ceiling char char_length
        character_length coalesce concat concat_ws convert cos cot count cume_dist current_time current_timestamp date
        decimal degrees dense_rank exp extract first_value floor greatest json_array json_arrayagg json_object
        json_objectagg lag lead least left length ln localtime localtimestamp log log10 lower lpad ltrim max md5 min mod
        now nth_value ntile nullif octet_length percent_rank percentile_cont percentile_disc pi position pow power
        radians rank regexp_instr regexp_replace regexp_substr repeat replace reverse right round row_number rpad rtrim
        sign sin sqrt stddev stddev_pop stddev_samp substr substring sum tan time timestamp to_char trim upper var_pop
        var_samp variance version
        """

    /// postgresql.org/docs/15/functions.html
    private static let ofPostgres = """
        age array array_agg array_append array_cat array_length array_position array_remove array_to_json
        array_to_string bit bool_and bool_or btrim cardinality character chr clock_timestamp current_database
        current_schema current_setting date_bin date_part date_trunc daterange decode encode every filter format
        generate_series generate_subscripts grouping ilike inet_server_port initcap int4range int8range json_agg
        json_array_elements json_array_length json_build_array json_build_object json_each json_object_agg jsonb_agg
        jsonb_array_elements jsonb_array_elements_text jsonb_array_length jsonb_build_array jsonb_build_object
        jsonb_each jsonb_each_text jsonb_extract_path jsonb_extract_path_text jsonb_object_agg jsonb_path_exists
        jsonb_path_query jsonb_set jsonb_typeof lateral make_date make_interval materialized numeric numrange overlaps
        overlay plainto_tsquery random regexp_match regexp_matches regexp_split_to_array row_to_json sets sha256
        split_part starts_with string_agg string_to_array strpos timestamptz timezone to_date to_json to_jsonb to_number
        to_timestamp to_tsquery to_tsvector translate trunc ts_headline ts_rank ts_rank_cd tsrange tstzrange unnest
        varchar varying websearch_to_tsquery width_bucket
        """

    /// mariadb.com/kb/en/built-in-functions
    private static let ofMySQL = """
        adddate addtime against binary conv convert_tz crc32 curdate curtime database date_add date_format date_sub
        datediff datetime day dayname dayofmonth dayofweek dayofyear div elt field find_in_set format from_base64
        from_unixtime group_concat hex hour if ifnull index instr interval isnull json_contains json_contains_path
        json_extract json_keys json_length json_query json_search json_type json_unquote json_valid json_value key
        last_day last_value lcase locate match microsecond mid minute month monthname quarter rand regexp rlike
        sec_to_time second sha1 sha2 std str_to_date strcmp subdate substring_index subtime time_format time_to_sec
        timediff timestampadd timestampdiff to_base64 to_days truncate ucase unhex unix_timestamp utc_date utc_timestamp
        week weekday xor year yearweek
        """

    static let postgres = words(keywords, ofBoth, ofPostgres)
    static let mysql = words(keywords, ofBoth, ofMySQL)

    private static func words(_ lists: String...) -> Set<String> {
        Set(lists.flatMap { $0.split(whereSeparator: \.isWhitespace).map(String.init) })
    }
}
